/* Opens, runs and closes discovery. */
#include <string.h>

#include "base/mem.h"
#include "http/internal.h"

enum { SOCKET_MODE = 0666 }; /* every local user may ask for the leader */

static void *on_request(void *http, struct http_request *request)
{
    struct http_call *call = mem_zalloc(sizeof *call);

    call->http = http;
    call->request = request;
    TAILQ_INSERT_TAIL(&call->http->fresh, call, link);
    return call;
}

static void on_gone(void *owner)
{
    struct http_call *call = owner;

    if (call->is_watcher || call->is_viewer) {
        call_gone(call);
    }
}

int http_open(struct event_base *base, const struct http_config *config, const struct http_ops *ops,
              struct http **out)
{
    struct http *h = mem_zalloc(sizeof *h);
    struct http_server_config server = {
        .listen = {.count = config->listen_count,
                   .file = {.option = "[http] listen", .mode = SOCKET_MODE}},
        .connections_max = config->watchers_max + HTTP_CONNECTIONS_SPARE,
        .idle_ms = HTTP_IDLE_MS,
        .tls = config->tls,
        .user = h,
        .on_request = on_request,
        .on_gone = on_gone};

    memcpy(server.listen.addresses, config->listen, sizeof config->listen);
    h->ops = *ops;
    h->config = *config;
    h->beat_at = UINT64_MAX;
    TAILQ_INIT(&h->fresh);
    TAILQ_INIT(&h->asked);
    TAILQ_INIT(&h->waiting);
    TAILQ_INIT(&h->streams);
    TAILQ_INIT(&h->viewers.calls);
    int code = http_server_open(base, &server, &h->server);
    if (code) {
        mem_free(h);
        return code;
    }
    *out = h;
    return 0;
}

static void cut_all(struct http_calls *calls)
{
    struct http_call *call;

    while ((call = TAILQ_FIRST(calls)) != NULL) {
        TAILQ_REMOVE(calls, call, link);
        reply_cut(call);
    }
}

void http_close(struct http *h)
{
    if (!h) {
        return;
    }
    cut_all(&h->fresh);
    cut_all(&h->asked);
    cut_all(&h->waiting);
    cut_all(&h->streams);
    cut_all(&h->viewers.calls);
    http_server_close(h->server);
    buf_done(&h->body);
    mem_free(h);
}

void http_set_tls(struct http *h, struct tls_context *tls)
{
    http_server_set_tls(h->server, tls);
}

static void answer_fresh(struct http *h)
{
    struct http_call *call = TAILQ_FIRST(&h->fresh);
    struct http_state state;

    if (!call) {
        return;
    }
    h->ops.state(h->ops.server, &state);
    for (int i = 0; i < HTTP_ANSWERS_MAX && (call = TAILQ_FIRST(&h->fresh)) != NULL; i++) {
        TAILQ_REMOVE(&h->fresh, call, link);
        routes_run(call, &state);
    }
}

void http_turn(struct http *h, mono_ms now)
{
    h->now = now;
    answer_fresh(h);
    http_server_turn(h->server, now);
    watchers_turn(h); /* also frees the calls of connections that the server has closed */
}

mono_ms http_due(const struct http *h)
{
    return mono_earlier(http_server_due(h->server),
                        TAILQ_EMPTY(&h->fresh) ? watchers_due(h) : h->now);
}

bool http_has_watchers(const struct http *h)
{
    return h->watchers > 0;
}

void http_stats_get(const struct http *h, struct http_stats *out)
{
    http_server_stats(h->server, out);
    out->refused += h->refused;
    out->cut_off += h->cut_off;
    out->watchers = h->watchers;
}
