/* Clients that watch the state: requests that wait for a change, streams, and viewers. */
#include "base/application_name.h"
#include "ports/monitor/internal.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- The client leaves ---- */

static void free_gone_calls(struct monitor *m, struct monitor_calls *calls)
{
    struct monitor_call *next;

    for (struct monitor_call *call = TAILQ_FIRST(calls); call; call = next) {
        next = TAILQ_NEXT(call, link);
        if (call->is_client_gone) {
            TAILQ_REMOVE(calls, call, link);
            m->gone_client_count--;
            monitor_abort_call(call);
        }
    }
}

/* ---- Admission ---- */

static bool admit_watcher(struct monitor_call *call)
{
    struct monitor *m = call->monitor;
    char why[96] = "waiting and streaming are switched off ([http] max_watchers)";

    if (m->watcher_count < m->config.watchers_max) {
        return true;
    }
    m->refused_count++;
    if (m->config.watchers_max > 0) {
        (void)snprintf(why, sizeof why,
                       "%" PRIu32 " clients wait or stream, the limit ([http] max_watchers)",
                       m->watcher_count);
    }
    monitor_reply_error(call, 503, -RD_ETOO_LARGE, why);
    return false;
}

static bool admit_sidecar(struct monitor_call *call)
{
    const struct monitor_ops *ops = &call->monitor->ops;
    struct buf name = BUF_INIT;
    const bool is_named = http_query_get(call->request, "name", &name);
    bool is_admitted = false;

    if (is_named && !application_name_is_valid(buf_str(&name), name.size)) {
        monitor_reply_error(call, 400, -RD_EINVALID, "name: " APPLICATION_NAME_RULE);
    } else if (admit_watcher(call)) {
        call->sidecar_handle = ops->begin_sidecar(ops->server, is_named ? buf_str(&name) : NULL);
        is_admitted = call->sidecar_handle != NULL;
        if (!is_admitted) {
            monitor_reply_error(call, 503, -RD_ETOO_LARGE, APPLICATION_TOO_MANY_NAMES);
        }
    }
    buf_done(&name);
    return is_admitted;
}

static void add_watcher_to_list(struct monitor_call *call, struct monitor_calls *calls)
{
    call->is_watcher = true;
    call->monitor->watcher_count++;
    TAILQ_INSERT_TAIL(calls, call, link);
}

void monitor_begin_long_poll(struct monitor *m, struct monitor_call *call, uint64_t wait_ms)
{
    if (admit_watcher(call)) {
        call->etag = m->leader_state.etag;
        call->long_poll_deadline = m->now + wait_ms;
        add_watcher_to_list(call, &m->long_polls);
        http_cancel_at_eof(call->request);
    }
}

/* ---- Streams ---- */

/* Sends `text` on the call's stream. A client that reads too slowly is disconnected instead, so
 * that nothing piles up for it. */
static void stream_put(struct monitor_call *call, const struct buf *text)
{
    struct monitor *m = call->monitor;

    if (http_unsent_bytes(call->request) > HTTP_UNREAD_MAX) {
        m->slow_readers_dropped++;
        monitor_set_client_gone(call);
        return;
    }
    http_stream_put(call->request, text);
}

static void put_leader_state_event(struct monitor *m, bool is_ndjson)
{
    m->reply_body.size = 0;
    if (!is_ndjson) {
        buf_printf(&m->reply_body,
                   "event: state\nid: %016" PRIx64 "\ndata: ", m->leader_state.etag);
    }
    m->ops.put_leader(m->ops.server, &m->reply_body);
    buf_put_str(&m->reply_body, is_ndjson ? "\n" : "\n\n");
}

/* Puts a heartbeat into `m->reply_body`, which shows the client that nothing has changed. It has no
 * claim to lead; a client that needs one asks for it. */
static void put_heartbeat(struct monitor *m, bool is_ndjson)
{
    m->reply_body.size = 0;
    buf_put_str(&m->reply_body, is_ndjson ? "{\"event\":\"hb\"}\n" : "event: hb\ndata: {}\n\n");
}

/* Starts the stream if `admits` accepts the call. Returns false if the request got a final answer
 * instead. */
static bool stream_begin(struct monitor_call *call, bool (*admits)(struct monitor_call *))
{
    const char *type = call->is_ndjson ? HTTP_TYPE_NDJSON : HTTP_TYPE_EVENTS;

    if (!http_reply_may_have_body(call->request)) {
        monitor_reply(call, 200, type, NULL);
        return false;
    }
    if (!admits(call)) {
        return false;
    }
    http_shrink_send_buffer(call->request);
    http_cancel_at_eof(call->request);
    http_stream_begin(call->request, type);
    return true;
}

void monitor_begin_leader_stream(struct monitor *m, struct monitor_call *call, bool is_application)
{
    if (!stream_begin(call, is_application ? admit_sidecar : admit_watcher)) {
        return;
    }
    call->etag = m->leader_state.etag;
    add_watcher_to_list(call, &m->streams);
    put_leader_state_event(m, call->is_ndjson);
    stream_put(call, &m->reply_body);
    if (m->next_heartbeat_at == UINT64_MAX) {
        m->next_heartbeat_at = m->now + m->config.heartbeat_ms;
    }
}

static void streams_send_state(struct monitor *m, bool is_ndjson)
{
    struct monitor_call *call;
    bool is_made = false;

    TAILQ_FOREACH (call, &m->streams, link) {
        if (call->is_ndjson != is_ndjson || call->etag == m->leader_state.etag ||
            call->is_client_gone) {
            continue;
        }
        if (!is_made) {
            is_made = true;
            put_leader_state_event(m, is_ndjson);
        }
        call->etag = m->leader_state.etag;
        stream_put(call, &m->reply_body);
    }
}

static void streams_send_heartbeat(struct monitor *m)
{
    struct monitor_call *call;

    TAILQ_FOREACH (call, &m->streams, link) {
        if (!call->is_client_gone) {
            put_heartbeat(m, call->is_ndjson);
            stream_put(call, &m->reply_body);
        }
    }
    m->next_heartbeat_at = TAILQ_EMPTY(&m->streams) ? UINT64_MAX : m->now + m->config.heartbeat_ms;
}

/* ---- Viewers ---- */

static bool admit_overview_stream(struct monitor_call *call)
{
    struct monitor *m = call->monitor;

    if (m->overview_streams.count < MONITOR_VIEWERS_MAX &&
        m->overview_streams.count < m->config.watchers_max) {
        return true;
    }
    m->refused_count++;
    monitor_reply_error(call, 503, -RD_ETOO_LARGE,
                        "no more streams of the overview are allowed: poll /v1/overview");
    return false;
}

static void put_overview(struct monitor *m, bool is_ndjson)
{
    m->reply_body.size = 0;
    buf_put_str(&m->reply_body, is_ndjson ? "" : "event: overview\ndata: ");
    m->ops.put_overview(m->ops.server, &m->reply_body);
    buf_put_str(&m->reply_body, is_ndjson ? "\n" : "\n\n");
}

static void record_overview_sent(struct monitor *m)
{
    m->overview_streams.overview_hash = m->ops.overview_hash(m->ops.server);
    m->overview_streams.next_overview_at = m->now + MONITOR_VIEW_MS;
    m->overview_streams.next_heartbeat_at = m->now + MONITOR_VIEW_BEAT_MS;
}

void monitor_stream_overview(struct monitor *m, struct monitor_call *call)
{
    if (!stream_begin(call, admit_overview_stream)) {
        return;
    }
    call->streams_overview = true;
    TAILQ_INSERT_TAIL(&m->overview_streams.calls, call, link);
    put_overview(m, call->is_ndjson);
    http_stream_put(call->request, &m->reply_body);
    if (m->overview_streams.count++ == 0) {
        record_overview_sent(m);
    }
}

/* Sends what `put` builds to all viewers. A slow viewer is skipped, because each overview replaces
 * the one before. */
static void send_to_overview_streams(struct monitor *m,
                                     void (*put)(struct monitor *m, bool is_ndjson))
{
    struct monitor_call *call;

    for (int is_ndjson = 0; is_ndjson <= 1; is_ndjson++) {
        m->reply_body.size = 0;
        TAILQ_FOREACH (call, &m->overview_streams.calls, link) {
            if (call->is_ndjson != is_ndjson || http_unsent_bytes(call->request) > HTTP_SMALL_MAX) {
                continue;
            }
            if (m->reply_body.size == 0) {
                put(m, is_ndjson);
            }
            http_stream_put(call->request, &m->reply_body);
        }
    }
}

static mono_ms overview_streams_due(const struct monitor *m)
{
    return m->overview_streams.count ? mono_earlier(m->overview_streams.next_heartbeat_at,
                                                    m->overview_streams.next_overview_at)
                                     : UINT64_MAX;
}

static void overview_streams_turn(struct monitor *m)
{
    if (m->overview_streams.count == 0 ||
        m->now < mono_earlier(m->overview_streams.next_change_check_at, overview_streams_due(m))) {
        return;
    }
    m->overview_streams.next_change_check_at = m->now + MONITOR_VIEW_MIN_MS;
    if (m->ops.overview_hash(m->ops.server) != m->overview_streams.overview_hash) {
        /* Not at once, or each handover would show as a moment without a leader. */
        m->overview_streams.next_overview_at = mono_earlier(
            m->overview_streams.next_overview_at, m->overview_streams.next_change_check_at);
    }
    if (m->now >= m->overview_streams.next_overview_at) {
        send_to_overview_streams(m, put_overview);
        record_overview_sent(m);
    } else if (m->now >= m->overview_streams.next_heartbeat_at) {
        send_to_overview_streams(m, put_heartbeat);
        m->overview_streams.next_heartbeat_at = m->now + MONITOR_VIEW_BEAT_MS;
    }
}

/* ---- The turn ---- */

static void answer_due_long_polls(struct monitor *m)
{
    struct monitor_call *next;

    for (struct monitor_call *call = TAILQ_FIRST(&m->long_polls); call; call = next) {
        next = TAILQ_NEXT(call, link);
        if (call->etag == m->leader_state.etag && m->now < call->long_poll_deadline) {
            continue;
        }
        TAILQ_REMOVE(&m->long_polls, call, link);
        if (call->etag == m->leader_state.etag) {
            monitor_reply_unchanged(call);
        } else {
            monitor_reply_leader(call);
        }
    }
}

void monitor_free_gone_watchers(struct monitor *m)
{
    if (m->gone_client_count) {
        free_gone_calls(m, &m->long_polls);
        free_gone_calls(m, &m->streams);
        free_gone_calls(m, &m->overview_streams.calls);
    }
}

void monitor_watchers_turn(struct monitor *m)
{
    monitor_free_gone_watchers(m);
    overview_streams_turn(m);
    if (m->watcher_count == 0) {
        m->next_heartbeat_at = UINT64_MAX;
        return;
    }
    m->ops.get_leader_state(m->ops.server, &m->leader_state);
    answer_due_long_polls(m);
    streams_send_state(m, false);
    streams_send_state(m, true);
    if (m->now >= m->next_heartbeat_at) {
        streams_send_heartbeat(m);
    }
}

mono_ms monitor_watchers_due(const struct monitor *m)
{
    const struct monitor_call *call;
    mono_ms due =
        m->gone_client_count ? m->now : mono_earlier(m->next_heartbeat_at, overview_streams_due(m));

    TAILQ_FOREACH (call, &m->long_polls, link) {
        due = mono_earlier(due, call->long_poll_deadline);
    }
    return due;
}
