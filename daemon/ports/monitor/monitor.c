/* Opens, runs and closes the [http] port. */
#include <string.h>

#include "base/mem.h"
#include "ports/monitor/internal.h"

enum { SOCKET_MODE = 0666 }; /* every local user may ask for the leader */

static void *on_request(void *monitor, struct http_request *request)
{
    struct monitor_call *call = mem_zalloc(sizeof *call);

    call->monitor = monitor;
    call->request = request;
    TAILQ_INSERT_TAIL(&call->monitor->new_calls, call, link);
    return call;
}

static void on_gone(void *owner)
{
    struct monitor_call *call = owner;

    if (call->is_watcher || call->is_viewer) {
        monitor_call_gone(call);
    }
}

int monitor_open(struct event_base *base, const struct monitor_config *config,
                 const struct monitor_ops *ops, struct monitor **out)
{
    struct monitor *m = mem_zalloc(sizeof *m);
    struct http_server_config server = {
        .listen = {.count = config->listen_count,
                   .file = {.option = "[http] listen", .mode = SOCKET_MODE}},
        .connections_max = config->watchers_max + MONITOR_CONNECTIONS_SPARE,
        .idle_ms = MONITOR_IDLE_MS,
        .tls = config->tls,
        .host_names = config->host_names,
        .user = m,
        .on_request = on_request,
        .on_gone = on_gone,
        .put_refusal = monitor_put_refusal};

    memcpy(server.listen.addresses, config->listen, sizeof config->listen);
    m->ops = *ops;
    m->config = *config;
    m->beat_at = UINT64_MAX;
    TAILQ_INIT(&m->new_calls);
    TAILQ_INIT(&m->pending);
    TAILQ_INIT(&m->waiting);
    TAILQ_INIT(&m->streams);
    TAILQ_INIT(&m->viewers.calls);
    int code = http_server_open(base, &server, &m->server);
    if (code) {
        mem_free(m);
        return code;
    }
    *out = m;
    return 0;
}

static void cut_all(struct monitor_calls *calls)
{
    struct monitor_call *call;

    while ((call = TAILQ_FIRST(calls)) != NULL) {
        TAILQ_REMOVE(calls, call, link);
        monitor_reply_cut(call);
    }
}

void monitor_close(struct monitor *m)
{
    if (!m) {
        return;
    }
    cut_all(&m->new_calls);
    cut_all(&m->pending);
    cut_all(&m->waiting);
    cut_all(&m->streams);
    cut_all(&m->viewers.calls);
    http_server_close(m->server);
    buf_done(&m->body);
    mem_free(m);
}

void monitor_set_tls(struct monitor *m, struct tls_context *tls)
{
    http_server_set_tls(m->server, tls);
}

static void answer_fresh(struct monitor *m)
{
    struct monitor_call *call = TAILQ_FIRST(&m->new_calls);

    if (!call) {
        return;
    }
    m->ops.state(m->ops.server, &m->state);
    for (int i = 0; i < MONITOR_ANSWERS_MAX && (call = TAILQ_FIRST(&m->new_calls)) != NULL; i++) {
        TAILQ_REMOVE(&m->new_calls, call, link);
        monitor_routes_run(call);
    }
}

void monitor_turn(struct monitor *m, mono_ms now)
{
    m->now = now;
    answer_fresh(m);
    http_server_turn(m->server, now);
    monitor_watchers_turn(m);
    http_server_flush(m->server);
    monitor_watchers_reap(m);
}

mono_ms monitor_due(const struct monitor *m)
{
    return mono_earlier(http_server_due(m->server),
                        TAILQ_EMPTY(&m->new_calls) ? monitor_watchers_due(m) : m->now);
}

bool monitor_has_watchers(const struct monitor *m)
{
    return m->watchers > 0;
}

void monitor_stats_get(const struct monitor *m, struct http_stats *out)
{
    http_server_stats(m->server, out);
    out->refused += m->refused;
    out->cut_off += m->cut_off;
    out->watchers = m->watchers;
}
