/* Opens, runs and closes an HTTP server. */
#include "base/check.h"
#include "base/mem.h"
#include "http/internal.h"
#include "net/tunnel.h"

/* All methods, so that raftd itself answers those that it does not allow. */
enum {
    METHODS = EVHTTP_REQ_GET | EVHTTP_REQ_POST | EVHTTP_REQ_HEAD | EVHTTP_REQ_PUT |
              EVHTTP_REQ_DELETE | EVHTTP_REQ_OPTIONS | EVHTTP_REQ_TRACE | EVHTTP_REQ_PATCH
};

/* libevent has accepted a connection and asks for its bufferevent. */
static struct bufferevent *bev_cb(struct event_base *base, void *http)
{
    struct http_server *h = http;
    struct http_conn *c = conns_add(h);

    (void)base;
    listen_accepted(h);
    https_accepted(h, c);
    return c->bev;
}

static void open_evhttp(struct http_server *h)
{
    h->evhttp = evhttp_new(h->base);
    rd_assert(h->evhttp);
    evhttp_set_max_headers_size(h->evhttp, HTTP_HEADERS_MAX);
    /* connections.c limits bodies, because libevent would refuse them with an HTML page */
    evhttp_set_max_body_size(h->evhttp, h->config.body_max ? -1 : 0);
    evhttp_set_allowed_methods(h->evhttp, METHODS);
    evhttp_set_default_content_type(h->evhttp, NULL);
    evhttp_set_bevcb(h->evhttp, bev_cb, h);
    evhttp_set_gencb(h->evhttp, request_cb, h);
}

int http_server_open(struct event_base *base, const struct http_server_config *config,
                     struct http_server **out)
{
    struct http_server *h = mem_zalloc(sizeof *h);

    h->base = base;
    h->config = *config;
    h->sweep_at = UINT64_MAX;
    RB_INIT(&h->conns);
    h->chunk = evbuffer_new();
    rd_assert(h->chunk);
    open_evhttp(h);
    https_open(h, config->tls);
    int code = listen_open(h, &config->listen);
    if (code) {
        http_server_close(h);
        return code;
    }
    *out = h;
    return 0;
}

void http_server_close(struct http_server *h)
{
    if (!h) {
        return;
    }
    evhttp_free(h->evhttp);
    conns_free(h);
    https_close(h);
    for (size_t i = 0; i < HTTP_LISTEN_MAX; i++) {
        unix_socket_remove(&h->files[i]);
    }
    evbuffer_free(h->chunk);
    mem_free(h);
}

void http_server_drain(struct http_server *h)
{
    h->is_draining = true;
    listen_stop(h);
}

static struct tunnels_stats tunnels_of(const struct http_server *h)
{
    struct tunnels_stats stats = {0};

    if (h->tunnels) {
        tunnels_stats_get(h->tunnels, &stats);
    }
    return stats;
}

/* A tunnel still has the end of the answer when its connection is closed. */
bool http_server_is_drained(const struct http_server *h)
{
    return h->conns_count == 0 && tunnels_of(h).leaving == 0;
}

void http_server_turn(struct http_server *h, mono_ms now)
{
    bool is_first = h->conns_count && h->sweep_at == UINT64_MAX;

    h->now = now;
    h->turns_needed -= h->turns_needed > 0;
    if (is_first || now >= h->sweep_at || h->sweep_now || h->is_draining) {
        conns_sweep(h);
    } else if (h->conns_added >= HTTP_REAP_CONNS) {
        conns_reap(h);
    }
    h2_turn(h);
    listen_turn(h);
    if (h->tunnels) {
        tunnels_turn(h->tunnels);
    }
}

bool http_server_needs_turns(const struct http_server *h)
{
    return h->turns_needed > 0;
}

mono_ms http_server_due(const struct http_server *h)
{
    return h->tunnels && tunnels_has_work(h->tunnels) ? h->now : h->sweep_at;
}

void http_server_stats(const struct http_server *h, struct http_stats *out)
{
    *out = (struct http_stats){.requests = h->requests,
                               .refused = h->refused,
                               .cut_off = h->cut_off,
                               .refused_tls = tunnels_of(h).refused,
                               .connections = h->conns_count};
}
