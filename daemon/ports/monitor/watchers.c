/* Clients that watch the state: requests that wait for a change, streams, and viewers. */
#include "base/application_name.h"
#include "ports/monitor/internal.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- The client leaves ---- */

static void reap(struct monitor *m, struct monitor_calls *calls)
{
    struct monitor_call *next;

    for (struct monitor_call *call = TAILQ_FIRST(calls); call; call = next) {
        next = TAILQ_NEXT(call, link);
        if (call->is_gone) {
            TAILQ_REMOVE(calls, call, link);
            m->gone--;
            monitor_reply_cut(call);
        }
    }
}

/* ---- Admission ---- */

static bool admit(struct monitor_call *call)
{
    struct monitor *m = call->monitor;
    char why[96] = "waiting and streaming are switched off ([http] max_watchers)";

    if (m->watchers < m->config.watchers_max) {
        return true;
    }
    m->refused++;
    if (m->config.watchers_max > 0) {
        (void)snprintf(why, sizeof why,
                       "%" PRIu32 " clients wait or stream, the limit ([http] max_watchers)",
                       m->watchers);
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

    if (is_named && !application_is_name(buf_str(&name), name.size)) {
        monitor_reply_error(call, 400, -RD_EINVALID, "name: " APPLICATION_NAME_RULE);
    } else if (admit(call)) {
        call->sidecar = ops->begin_sidecar(ops->server, is_named ? buf_str(&name) : NULL);
        is_admitted = call->sidecar != NULL;
        if (!is_admitted) {
            monitor_reply_error(call, 503, -RD_ETOO_LARGE, APPLICATION_TOO_MANY_NAMES);
        }
    }
    buf_done(&name);
    return is_admitted;
}

static void join(struct monitor_call *call, struct monitor_calls *calls)
{
    call->is_watcher = true;
    call->monitor->watchers++;
    TAILQ_INSERT_TAIL(calls, call, link);
}

void monitor_watchers_wait(struct monitor *m, struct monitor_call *call, uint64_t wait_ms)
{
    if (admit(call)) {
        call->etag = m->state.etag;
        call->until = m->now + wait_ms;
        join(call, &m->waiting);
        http_cancel_at_eof(call->request);
    }
}

/* ---- Streams ---- */

/* Sends `text` on the call's stream. A client that reads too slowly is disconnected instead, so
 * that nothing piles up for it. */
static void stream_put(struct monitor_call *call, const struct buf *text)
{
    struct monitor *m = call->monitor;

    if (http_unsent(call->request) > HTTP_UNREAD_MAX) {
        m->cut_off++;
        monitor_call_gone(call);
        return;
    }
    http_stream_put(call->request, text);
}

static void put_state(struct monitor *m, bool is_ndjson)
{
    m->body.size = 0;
    if (!is_ndjson) {
        buf_printf(&m->body, "event: state\nid: %016" PRIx64 "\ndata: ", m->state.etag);
    }
    m->ops.put_leader(m->ops.server, &m->body);
    buf_put_str(&m->body, is_ndjson ? "\n" : "\n\n");
}

/* Puts a heartbeat into `m->body`, which shows the client that nothing has changed. It has no claim
 * to lead; a client that needs one asks for it. */
static void put_beat(struct monitor *m, bool is_ndjson)
{
    m->body.size = 0;
    buf_put_str(&m->body, is_ndjson ? "{\"event\":\"hb\"}\n" : "event: hb\ndata: {}\n\n");
}

/* Starts the stream if `admits` accepts the call. Returns false if the request got a final answer
 * instead. */
static bool stream_begin(struct monitor_call *call, bool (*admits)(struct monitor_call *))
{
    const char *type = call->is_ndjson ? HTTP_TYPE_NDJSON : HTTP_TYPE_EVENTS;

    if (!http_wants_body(call->request)) {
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

void monitor_watchers_stream(struct monitor *m, struct monitor_call *call, bool is_application)
{
    if (!stream_begin(call, is_application ? admit_sidecar : admit)) {
        return;
    }
    call->etag = m->state.etag;
    join(call, &m->streams);
    put_state(m, call->is_ndjson);
    stream_put(call, &m->body);
    if (m->beat_at == UINT64_MAX) {
        m->beat_at = m->now + m->config.beat_ms;
    }
}

static void streams_send_state(struct monitor *m, bool is_ndjson)
{
    struct monitor_call *call;
    bool is_made = false;

    TAILQ_FOREACH (call, &m->streams, link) {
        if (call->is_ndjson != is_ndjson || call->etag == m->state.etag || call->is_gone) {
            continue;
        }
        if (!is_made) {
            is_made = true;
            put_state(m, is_ndjson);
        }
        call->etag = m->state.etag;
        stream_put(call, &m->body);
    }
}

static void streams_beat(struct monitor *m)
{
    struct monitor_call *call;

    TAILQ_FOREACH (call, &m->streams, link) {
        if (!call->is_gone) {
            put_beat(m, call->is_ndjson);
            stream_put(call, &m->body);
        }
    }
    m->beat_at = TAILQ_EMPTY(&m->streams) ? UINT64_MAX : m->now + m->config.beat_ms;
}

/* ---- Viewers ---- */

static bool admit_viewer(struct monitor_call *call)
{
    struct monitor *m = call->monitor;

    if (m->viewers.count < MONITOR_VIEWERS_MAX && m->viewers.count < m->config.watchers_max) {
        return true;
    }
    m->refused++;
    monitor_reply_error(call, 503, -RD_ETOO_LARGE,
                        "no more streams of the overview are allowed: poll /v1/overview");
    return false;
}

static void put_overview(struct monitor *m, bool is_ndjson)
{
    m->body.size = 0;
    buf_put_str(&m->body, is_ndjson ? "" : "event: overview\ndata: ");
    m->ops.put_overview(m->ops.server, &m->body);
    buf_put_str(&m->body, is_ndjson ? "\n" : "\n\n");
}

static void viewers_record_sent(struct monitor *m)
{
    m->viewers.overview_hash = m->ops.overview_hash(m->ops.server);
    m->viewers.overview_at = m->now + MONITOR_VIEW_MS;
    m->viewers.beat_at = m->now + MONITOR_VIEW_BEAT_MS;
}

void monitor_watchers_view(struct monitor *m, struct monitor_call *call)
{
    if (!stream_begin(call, admit_viewer)) {
        return;
    }
    call->is_viewer = true;
    TAILQ_INSERT_TAIL(&m->viewers.calls, call, link);
    put_overview(m, call->is_ndjson);
    http_stream_put(call->request, &m->body);
    if (m->viewers.count++ == 0) {
        viewers_record_sent(m);
    }
}

/* Sends what `put` builds to all viewers. A slow viewer is skipped, because each overview replaces
 * the one before. */
static void viewers_send(struct monitor *m, void (*put)(struct monitor *m, bool is_ndjson))
{
    struct monitor_call *call;

    for (int is_ndjson = 0; is_ndjson <= 1; is_ndjson++) {
        m->body.size = 0;
        TAILQ_FOREACH (call, &m->viewers.calls, link) {
            if (call->is_ndjson != is_ndjson || http_unsent(call->request) > HTTP_SMALL_MAX) {
                continue;
            }
            if (m->body.size == 0) {
                put(m, is_ndjson);
            }
            http_stream_put(call->request, &m->body);
        }
    }
}

static mono_ms viewers_due(const struct monitor *m)
{
    return m->viewers.count ? mono_earlier(m->viewers.beat_at, m->viewers.overview_at) : UINT64_MAX;
}

static void viewers_turn(struct monitor *m)
{
    if (m->viewers.count == 0 || m->now < mono_earlier(m->viewers.check_at, viewers_due(m))) {
        return;
    }
    m->viewers.check_at = m->now + MONITOR_VIEW_MIN_MS;
    if (m->ops.overview_hash(m->ops.server) != m->viewers.overview_hash) {
        /* Not at once, or each handover would show as a moment without a leader. */
        m->viewers.overview_at = mono_earlier(m->viewers.overview_at, m->viewers.check_at);
    }
    if (m->now >= m->viewers.overview_at) {
        viewers_send(m, put_overview);
        viewers_record_sent(m);
    } else if (m->now >= m->viewers.beat_at) {
        viewers_send(m, put_beat);
        m->viewers.beat_at = m->now + MONITOR_VIEW_BEAT_MS;
    }
}

/* ---- The turn ---- */

static void waiting_turn(struct monitor *m)
{
    struct monitor_call *next;

    for (struct monitor_call *call = TAILQ_FIRST(&m->waiting); call; call = next) {
        next = TAILQ_NEXT(call, link);
        if (call->etag == m->state.etag && m->now < call->until) {
            continue;
        }
        TAILQ_REMOVE(&m->waiting, call, link);
        if (call->etag == m->state.etag) {
            monitor_reply_unchanged(call);
        } else {
            monitor_reply_leader(call);
        }
    }
}

void monitor_watchers_reap(struct monitor *m)
{
    if (m->gone) {
        reap(m, &m->waiting);
        reap(m, &m->streams);
        reap(m, &m->viewers.calls);
    }
}

void monitor_watchers_turn(struct monitor *m)
{
    monitor_watchers_reap(m);
    viewers_turn(m);
    if (m->watchers == 0) {
        m->beat_at = UINT64_MAX;
        return;
    }
    m->ops.state(m->ops.server, &m->state);
    waiting_turn(m);
    streams_send_state(m, false);
    streams_send_state(m, true);
    if (m->now >= m->beat_at) {
        streams_beat(m);
    }
}

mono_ms monitor_watchers_due(const struct monitor *m)
{
    const struct monitor_call *call;
    mono_ms due = m->gone ? m->now : mono_earlier(m->beat_at, viewers_due(m));

    TAILQ_FOREACH (call, &m->waiting, link) {
        due = mono_earlier(due, call->until);
    }
    return due;
}
