/* Clients that watch the state: requests that wait for a change, streams, and viewers. */
#include "http/internal.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- The client leaves ---- */

static void reap(struct http *h, struct http_calls *calls)
{
    struct http_call *next;

    for (struct http_call *call = TAILQ_FIRST(calls); call; call = next) {
        next = TAILQ_NEXT(call, link);
        if (call->is_gone) {
            TAILQ_REMOVE(calls, call, link);
            h->gone--;
            reply_cut(call);
        }
    }
}

/* ---- Admission ---- */

static bool admit(struct http_call *call)
{
    struct http *h = call->http;
    char why[96];

    if (h->watchers < h->config.watchers_max) {
        return true;
    }
    h->refused++;
    if (h->config.watchers_max == 0) {
        (void)snprintf(why, sizeof why,
                       "waiting and streaming are switched off ([http] max_watchers)");
    } else {
        (void)snprintf(why, sizeof why,
                       "%" PRIu32 " clients wait or stream, the limit ([http] max_watchers)",
                       h->watchers);
    }
    reply_error(call, 503, "too_large", why);
    return false;
}

static void join(struct http_call *call, struct http_calls *calls)
{
    call->is_watcher = true;
    call->http->watchers++;
    TAILQ_INSERT_TAIL(calls, call, link);
}

void watchers_wait(struct http_call *call, uint64_t etag, uint64_t wait_ms)
{
    struct http *h = call->http;

    if (admit(call)) {
        call->etag = etag;
        call->until = h->now + wait_ms;
        join(call, &h->waiting);
        http_watch_end(call->request);
    }
}

/* ---- Streams ---- */

/* Sends one piece. If the client reads too slowly, nothing is stored for it and it is
 * disconnected. */
static void stream_put(struct http_call *call, const struct buf *text)
{
    struct http *h = call->http;

    if (http_unsent(call->request) > HTTP_UNREAD_MAX) {
        h->cut_off++;
        call_gone(call);
        return;
    }
    http_stream_put(call->request, text);
}

static void put_state(struct http *h, const struct http_state *state, bool is_ndjson)
{
    h->body.size = 0;
    if (is_ndjson) {
        h->ops.put_leader(h->ops.server, &h->body);
        buf_put_u8(&h->body, '\n');
        return;
    }
    buf_printf(&h->body, "event: state\nid: %016" PRIx64 "\ndata: ", state->etag);
    h->ops.put_leader(h->ops.server, &h->body);
    buf_put_str(&h->body, "\n\n");
}

/* A heartbeat has no claim. It tells the client that nothing has changed; a client that needs a
 * claim asks for one. */
static void put_beat(struct buf *out, bool is_ndjson)
{
    out->size = 0;
    buf_put_str(out, is_ndjson ? "{\"event\":\"hb\"}\n" : "event: hb\ndata: {}\n\n");
}

/* False: the request was answered instead. */
static bool stream_begin(struct http_call *call, bool is_ndjson, bool (*admits)(struct http_call *))
{
    const char *type = is_ndjson ? HTTP_TYPE_NDJSON : HTTP_TYPE_EVENTS;

    if (!http_wants_body(call->request)) {
        reply_send(call, &(struct http_reply){.code = 200, .type = type});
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

void watchers_stream(struct http_call *call, bool is_ndjson, const struct http_state *state)
{
    struct http *h = call->http;

    if (!stream_begin(call, is_ndjson, admit)) {
        return;
    }
    call->etag = state->etag;
    join(call, &h->streams);
    put_state(h, state, is_ndjson);
    stream_put(call, &h->body);
    if (h->beat_at == UINT64_MAX) {
        h->beat_at = h->now + h->config.beat_ms;
    }
}

static void streams_tell(struct http *h, const struct http_state *state, bool is_ndjson)
{
    struct http_call *call;
    bool is_made = false;

    TAILQ_FOREACH (call, &h->streams, link) {
        if (call->is_ndjson != is_ndjson || call->etag == state->etag || call->is_gone) {
            continue;
        }
        if (!is_made) {
            is_made = true;
            put_state(h, state, is_ndjson);
        }
        call->etag = state->etag;
        stream_put(call, &h->body);
    }
}

static void streams_beat(struct http *h)
{
    struct buf events = BUF_INIT;
    struct buf lines = BUF_INIT;
    struct http_call *call;

    put_beat(&events, false);
    put_beat(&lines, true);
    TAILQ_FOREACH (call, &h->streams, link) {
        if (!call->is_gone) {
            stream_put(call, call->is_ndjson ? &lines : &events);
        }
    }
    buf_done(&events);
    buf_done(&lines);
    h->beat_at = TAILQ_EMPTY(&h->streams) ? UINT64_MAX : h->now + h->config.beat_ms;
}

/* ---- Viewers ---- */

static bool admit_viewer(struct http_call *call)
{
    struct http *h = call->http;

    if (h->viewers.count < HTTP_VIEWERS_MAX && h->viewers.count < h->config.watchers_max) {
        return true;
    }
    h->refused++;
    reply_error(call, 503, "too_large",
                "no more streams of the overview are allowed: poll /v1/overview");
    return false;
}

static void put_overview(struct http *h, bool is_ndjson)
{
    h->body.size = 0;
    buf_put_str(&h->body, is_ndjson ? "" : "event: overview\ndata: ");
    h->ops.put_overview(h->ops.server, &h->body);
    buf_put_str(&h->body, is_ndjson ? "\n" : "\n\n");
}

static void put_viewers_beat(struct http *h, bool is_ndjson)
{
    put_beat(&h->body, is_ndjson);
}

static void viewers_told(struct http *h)
{
    h->viewers.mark = h->ops.overview_mark(h->ops.server);
    h->viewers.overview_at = h->now + HTTP_VIEW_MS;
    h->viewers.beat_at = h->now + HTTP_VIEW_BEAT_MS;
}

void watchers_view(struct http_call *call, bool is_ndjson)
{
    struct http *h = call->http;

    if (!stream_begin(call, is_ndjson, admit_viewer)) {
        return;
    }
    call->is_viewer = true;
    TAILQ_INSERT_TAIL(&h->viewers.calls, call, link);
    put_overview(h, is_ndjson);
    http_stream_put(call->request, &h->body);
    if (h->viewers.count++ == 0) {
        viewers_told(h);
    }
}

/* Each overview replaces the one before, so they do not pile up for a slow client. */
static void viewers_send(struct http *h, void (*put)(struct http *h, bool is_ndjson))
{
    struct http_call *call;

    for (int is_ndjson = 0; is_ndjson <= 1; is_ndjson++) {
        h->body.size = 0;
        TAILQ_FOREACH (call, &h->viewers.calls, link) {
            if (call->is_ndjson != is_ndjson || http_unsent(call->request) > HTTP_SMALL_MAX) {
                continue;
            }
            if (h->body.size == 0) {
                put(h, is_ndjson);
            }
            http_stream_put(call->request, &h->body);
        }
    }
}

static mono_ms viewers_due(const struct http *h)
{
    return h->viewers.count ? mono_earlier(h->viewers.beat_at, h->viewers.overview_at) : UINT64_MAX;
}

static void viewers_turn(struct http *h)
{
    if (h->viewers.count == 0 || h->now < mono_earlier(h->viewers.look_at, viewers_due(h))) {
        return;
    }
    h->viewers.look_at = h->now + HTTP_VIEW_MIN_MS;
    if (h->ops.overview_mark(h->ops.server) != h->viewers.mark) {
        /* not at once, or each hand-over would show as a moment without a leader */
        h->viewers.overview_at = mono_earlier(h->viewers.overview_at, h->viewers.look_at);
    }
    if (h->now >= h->viewers.overview_at) {
        viewers_send(h, put_overview);
        viewers_told(h);
    } else if (h->now >= h->viewers.beat_at) {
        viewers_send(h, put_viewers_beat);
        h->viewers.beat_at = h->now + HTTP_VIEW_BEAT_MS;
    }
}

/* ---- The turn ---- */

static void waiting_turn(struct http *h, const struct http_state *state)
{
    struct http_call *next;

    for (struct http_call *call = TAILQ_FIRST(&h->waiting); call; call = next) {
        next = TAILQ_NEXT(call, link);
        if (call->etag == state->etag && h->now < call->until) {
            continue;
        }
        TAILQ_REMOVE(&h->waiting, call, link);
        if (call->etag == state->etag) {
            reply_send(call, &(struct http_reply){.code = 304, .etag = state->etag});
        } else {
            reply_leader(call, state);
        }
    }
}

void watchers_turn(struct http *h)
{
    struct http_state state;

    if (h->gone) {
        reap(h, &h->waiting);
        reap(h, &h->streams);
        reap(h, &h->viewers.calls);
    }
    viewers_turn(h);
    if (h->watchers == 0) {
        h->beat_at = UINT64_MAX;
        return;
    }
    h->ops.state(h->ops.server, &state);
    waiting_turn(h, &state);
    streams_tell(h, &state, false);
    streams_tell(h, &state, true);
    if (h->now >= h->beat_at) {
        streams_beat(h);
    }
    if (h->gone) { /* clients that read too slowly */
        reap(h, &h->streams);
    }
}

mono_ms watchers_due(const struct http *h)
{
    const struct http_call *call;
    mono_ms due = h->gone ? h->now : mono_earlier(h->beat_at, viewers_due(h));

    TAILQ_FOREACH (call, &h->waiting, link) {
        due = call->until < due ? call->until : due;
    }
    return due;
}
