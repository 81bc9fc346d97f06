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

static void on_client_gone(void *owner)
{
    struct monitor_call *call = owner;

    if (call->is_watcher || call->streams_overview) {
        monitor_set_client_gone(call);
    }
}

int monitor_open(struct event_base *base, const struct monitor_config *config,
                 const struct monitor_ops *ops, struct monitor **out)
{
    struct monitor *m = mem_zalloc(sizeof *m);
    struct http_server_config server = {
        .listen = {.count = config->listen_count,
                   .unix_socket = {.option = "[http] listen", .mode = SOCKET_MODE}},
        .connections_max = config->watchers_max + MONITOR_CONNECTIONS_SPARE,
        .idle_ms = MONITOR_IDLE_MS,
        .tls = config->tls,
        .accepted_host_names = config->accepted_host_names,
        .callback_arg = m,
        .on_request = on_request,
        .on_client_gone = on_client_gone,
        .put_refusal = monitor_put_refusal};

    memcpy(server.listen.addresses, config->listen, sizeof config->listen);
    m->ops = *ops;
    m->config = *config;
    m->next_heartbeat_at = UINT64_MAX;
    TAILQ_INIT(&m->new_calls);
    TAILQ_INIT(&m->deferred_calls);
    TAILQ_INIT(&m->long_polls);
    TAILQ_INIT(&m->streams);
    TAILQ_INIT(&m->overview_streams.calls);
    int code = http_server_open(base, &server, &m->server);
    if (code) {
        mem_free(m);
        return code;
    }
    *out = m;
    return 0;
}

static void abort_all_calls(struct monitor_calls *calls)
{
    struct monitor_call *call;

    while ((call = TAILQ_FIRST(calls)) != NULL) {
        TAILQ_REMOVE(calls, call, link);
        monitor_abort_call(call);
    }
}

void monitor_close(struct monitor *m)
{
    if (!m) {
        return;
    }
    abort_all_calls(&m->new_calls);
    abort_all_calls(&m->deferred_calls);
    abort_all_calls(&m->long_polls);
    abort_all_calls(&m->streams);
    abort_all_calls(&m->overview_streams.calls);
    http_server_close(m->server);
    buf_done(&m->reply_body);
    mem_free(m);
}

void monitor_set_tls(struct monitor *m, struct tls_context *tls)
{
    http_server_set_tls(m->server, tls);
}

static void answer_new_requests(struct monitor *m)
{
    struct monitor_call *call = TAILQ_FIRST(&m->new_calls);

    if (!call) {
        return;
    }
    m->ops.get_leader_state(m->ops.server, &m->leader_state);
    for (int i = 0; i < MONITOR_ANSWERS_MAX && (call = TAILQ_FIRST(&m->new_calls)) != NULL; i++) {
        TAILQ_REMOVE(&m->new_calls, call, link);
        monitor_route_request(call);
    }
}

void monitor_turn(struct monitor *m, mono_ms now)
{
    m->now = now;
    answer_new_requests(m);
    http_server_turn(m->server, now);
    monitor_watchers_turn(m);
    http_server_flush(m->server);
    monitor_free_gone_watchers(m);
}

mono_ms monitor_due(const struct monitor *m)
{
    return mono_earlier(http_server_due(m->server),
                        TAILQ_EMPTY(&m->new_calls) ? monitor_watchers_due(m) : m->now);
}

bool monitor_has_watchers(const struct monitor *m)
{
    return m->watcher_count > 0;
}

void monitor_stats_get(const struct monitor *m, struct http_stats *out)
{
    http_server_stats(m->server, out);
    out->refused += m->refused_count;
    out->slow_readers_dropped += m->slow_readers_dropped;
    out->watchers = m->watcher_count;
}
