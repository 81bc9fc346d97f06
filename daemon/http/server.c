/* Opens, runs and closes an HTTP server. */
#include "base/mem.h"
#include "http/internal.h"
#include "net/tunnel.h"

#define PLAIN_TEXT "this port speaks HTTPS: ask https://, and trust the authority of [tls] ca\n"
#define PLAIN_ANSWER                                                                               \
    "HTTP/1.1 400 Bad Request\r\nCache-Control: no-store\r\nContent-Type: text/plain; "            \
    "charset=utf-8\r\nConnection: close\r\n\r\n" PLAIN_TEXT

int http_server_open(struct event_base *base, const struct http_server_config *config,
                     struct http_server **out)
{
    struct http_server *h = mem_zalloc(sizeof *h);

    h->base = base;
    h->config = *config;
    h->sweep_at = UINT64_MAX;
    TAILQ_INIT(&h->conns);
    TAILQ_INIT(&h->ready);
    if (config->tls) {
        h->tunnels = tunnels_new(base, config->tls, PLAIN_ANSWER, config->http2 != NULL);
    }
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
    listen_close(h);
    while (!TAILQ_EMPTY(&h->conns)) {
        http_conn_close(TAILQ_FIRST(&h->conns));
    }
    tunnels_free(h->tunnels);
    requests_free_spare(h);
    while (h->spare_bufs_count > 0) {
        buf_done(&h->spare_bufs[--h->spare_bufs_count]);
    }
    mem_free(h);
}

void http_server_set_tls(struct http_server *h, struct tls_context *tls)
{
    if (h->tunnels) {
        tunnels_set_tls(h->tunnels, tls);
    }
}

void http_server_drain(struct http_server *h)
{
    h->is_draining = true;
    listen_stop(h);
}

/* The exit would reset a tunnel that lingers, and destroy the end of its answer. */
bool http_server_is_drained(const struct http_server *h)
{
    return h->conns_count == 0 && tunnels_stats(h->tunnels).leaving == 0;
}

void http_server_turn(struct http_server *h, mono_ms now)
{
    bool is_first = h->conns_count && h->sweep_at == UINT64_MAX;

    h->now = now;
    h->turns_needed -= h->turns_needed > 0;
    h->turn_bytes = 0;
    http_server_flush(h);
    if (is_first || now >= h->sweep_at || h->is_draining ||
        h->conns_count > h->config.connections_max) {
        sweep_run(h);
    }
    listen_turn(h);
    if (h->tunnels) { /* after the answers, because handshakes take time */
        tunnels_turn(h->tunnels);
        http_server_flush(h);
    }
}

bool http_server_needs_turns(const struct http_server *h)
{
    return h->turns_needed > 0;
}

mono_ms http_server_due(const struct http_server *h)
{
    bool has_work = h->ready_count > 0 || (h->tunnels && tunnels_has_work(h->tunnels));

    return has_work ? h->now : h->sweep_at;
}

void http_server_stats(const struct http_server *h, struct http_stats *out)
{
    *out = (struct http_stats){.requests = h->requests,
                               .refused = h->refused,
                               .cut_off = h->cut_off,
                               .refused_tls = tunnels_stats(h->tunnels).refused,
                               .connections = h->conns_count};
}
