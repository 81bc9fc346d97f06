/* Clients that watch the state: requests that wait for a change, streams, and viewers. */
#include "monitor/internal.h"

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
    char why[96];

    if (m->watchers < m->config.watchers_max) {
        return true;
    }
    m->refused++;
    if (m->config.watchers_max == 0) {
        (void)snprintf(why, sizeof why,
                       "waiting and streaming are switched off ([http] max_watchers)");
    } else {
        (void)snprintf(why, sizeof why,
                       "%" PRIu32 " clients wait or stream, the limit ([http] max_watchers)",
                       m->watchers);
    }
    monitor_reply_error(call, 503, "too_large", why);
    return false;
}

static void join(struct monitor_call *call, struct monitor_calls *calls)
{
    call->is_watcher = true;
    call->monitor->watchers++;
    TAILQ_INSERT_TAIL(calls, call, link);
}

void monitor_watchers_wait(struct monitor_call *call, uint64_t etag, uint64_t wait_ms)
{
    struct monitor *m = call->monitor;

    if (admit(call)) {
        call->etag = etag;
        call->until = m->now + wait_ms;
        join(call, &m->waiting);
        http_watch_end(call->request);
    }
}

/* ---- Streams ---- */

/* Sends one piece. If the client reads too slowly, nothing is stored for it and it is
 * disconnected. */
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

static void put_state(struct monitor *m, const struct monitor_state *state, bool is_ndjson)
{
    m->body.size = 0;
    if (is_ndjson) {
        m->ops.put_leader(m->ops.server, &m->body);
        buf_put_u8(&m->body, '\n');
        return;
    }
    buf_printf(&m->body, "event: state\nid: %016" PRIx64 "\ndata: ", state->etag);
    m->ops.put_leader(m->ops.server, &m->body);
    buf_put_str(&m->body, "\n\n");
}

/* A heartbeat has no claim. It tells the client that nothing has changed; a client that needs a
 * claim asks for one. */
static void put_beat(struct buf *out, bool is_ndjson)
{
    out->size = 0;
    buf_put_str(out, is_ndjson ? "{\"event\":\"hb\"}\n" : "event: hb\ndata: {}\n\n");
}

/* False: the request was answered instead. */
static bool stream_begin(struct monitor_call *call, bool is_ndjson,
                         bool (*admits)(struct monitor_call *))
{
    const char *type = is_ndjson ? HTTP_TYPE_NDJSON : HTTP_TYPE_EVENTS;

    if (!http_wants_body(call->request)) {
        monitor_reply_send(call, &(struct monitor_reply){.code = 200, .type = type});
        return false;
    }
    if (!admits(call)) {
        return false;
    }
    call->is_ndjson = is_ndjson;
    http_buffer_little(call->request);
    http_put_header(call->request, "X-Accel-Buffering", "no"); /* or nginx holds events back */
    http_stream_begin(call->request, type);
    return true;
}

void monitor_watchers_stream(struct monitor_call *call, bool is_ndjson,
                             const struct monitor_state *state)
{
    struct monitor *m = call->monitor;

    if (!stream_begin(call, is_ndjson, admit)) {
        return;
    }
    call->etag = state->etag;
    join(call, &m->streams);
    put_state(m, state, is_ndjson);
    stream_put(call, &m->body);
    if (m->beat_at == UINT64_MAX) {
        m->beat_at = m->now + m->config.beat_ms;
    }
}

static void streams_tell(struct monitor *m, const struct monitor_state *state, bool is_ndjson)
{
    struct monitor_call *call;
    bool is_made = false;

    TAILQ_FOREACH (call, &m->streams, link) {
        if (call->is_ndjson != is_ndjson || call->etag == state->etag || call->is_gone) {
            continue;
        }
        if (!is_made) {
            is_made = true;
            put_state(m, state, is_ndjson);
        }
        call->etag = state->etag;
        stream_put(call, &m->body);
    }
}

static void streams_beat(struct monitor *m)
{
    struct buf events = BUF_INIT;
    struct buf lines = BUF_INIT;
    struct monitor_call *call;

    put_beat(&events, false);
    put_beat(&lines, true);
    TAILQ_FOREACH (call, &m->streams, link) {
        if (!call->is_gone) {
            stream_put(call, call->is_ndjson ? &lines : &events);
        }
    }
    buf_done(&events);
    buf_done(&lines);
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
    monitor_reply_error(call, 503, "too_large",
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

static void put_viewers_beat(struct monitor *m, bool is_ndjson)
{
    put_beat(&m->body, is_ndjson);
}

static void viewers_told(struct monitor *m)
{
    m->viewers.mark = m->ops.overview_mark(m->ops.server);
    m->viewers.overview_at = m->now + MONITOR_VIEW_MS;
    m->viewers.beat_at = m->now + MONITOR_VIEW_BEAT_MS;
}

void monitor_watchers_view(struct monitor_call *call, bool is_ndjson)
{
    struct monitor *m = call->monitor;

    if (!stream_begin(call, is_ndjson, admit_viewer)) {
        return;
    }
    call->is_viewer = true;
    TAILQ_INSERT_TAIL(&m->viewers.calls, call, link);
    put_overview(m, is_ndjson);
    http_stream_put(call->request, &m->body);
    if (m->viewers.count++ == 0) {
        viewers_told(m);
    }
}

/* Each overview replaces the one before, so they do not pile up for a slow client. */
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
    if (m->viewers.count == 0 || m->now < mono_earlier(m->viewers.look_at, viewers_due(m))) {
        return;
    }
    m->viewers.look_at = m->now + MONITOR_VIEW_MIN_MS;
    if (m->ops.overview_mark(m->ops.server) != m->viewers.mark) {
        /* not at once, or each hand-over would show as a moment without a leader */
        m->viewers.overview_at = mono_earlier(m->viewers.overview_at, m->viewers.look_at);
    }
    if (m->now >= m->viewers.overview_at) {
        viewers_send(m, put_overview);
        viewers_told(m);
    } else if (m->now >= m->viewers.beat_at) {
        viewers_send(m, put_viewers_beat);
        m->viewers.beat_at = m->now + MONITOR_VIEW_BEAT_MS;
    }
}

/* ---- The turn ---- */

static void waiting_turn(struct monitor *m, const struct monitor_state *state)
{
    struct monitor_call *next;

    for (struct monitor_call *call = TAILQ_FIRST(&m->waiting); call; call = next) {
        next = TAILQ_NEXT(call, link);
        if (call->etag == state->etag && m->now < call->until) {
            continue;
        }
        TAILQ_REMOVE(&m->waiting, call, link);
        if (call->etag == state->etag) {
            monitor_reply_send(call, &(struct monitor_reply){.code = 304, .etag = state->etag});
        } else {
            monitor_reply_leader(call, state);
        }
    }
}

void monitor_watchers_turn(struct monitor *m)
{
    struct monitor_state state;

    if (m->gone) {
        reap(m, &m->waiting);
        reap(m, &m->streams);
        reap(m, &m->viewers.calls);
    }
    viewers_turn(m);
    if (m->watchers == 0) {
        m->beat_at = UINT64_MAX;
        return;
    }
    m->ops.state(m->ops.server, &state);
    waiting_turn(m, &state);
    streams_tell(m, &state, false);
    streams_tell(m, &state, true);
    if (m->now >= m->beat_at) {
        streams_beat(m);
    }
    if (m->gone) { /* clients that read too slowly */
        reap(m, &m->streams);
    }
}

mono_ms monitor_watchers_due(const struct monitor *m)
{
    const struct monitor_call *call;
    mono_ms due = m->gone ? m->now : mono_earlier(m->beat_at, viewers_due(m));

    TAILQ_FOREACH (call, &m->waiting, link) {
        due = call->until < due ? call->until : due;
    }
    return due;
}
