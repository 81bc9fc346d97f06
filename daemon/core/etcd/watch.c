/* watch.c - etcd's call Watch. The watches of a stream take turns, and read the history only while
 * the client can take more output.
 *
 * The Go client resumes all watches of a stream after the revision of a progress answer. So no
 * event up to that revision may follow the answer, no later event may precede it, and no watch may
 * start later. */
#include <string.h>

#include "base/err.h"
#include "core/call/calls.h"
#include "core/etcd/compile.h"
#include "core/etcd/watchers.h"

enum { NOTICE_MS = 600000, EARLY_AGAIN_MS = 100, NO_WATCH = -1 };
#define NO_CEILING UINT64_MAX

struct watch_stream { /* stored in call->own */
    struct watchers all;
    struct watcher_queue ready;
    /* a watch that has sent part of a revision, and blocks all others */
    struct watcher *fragmented;
    bool has_pending_progress;
    /* The revision of the next progress answer. Until then, requests wait, and watches that have
     * reached it are parked. So steady writes do not delay the answer. */
    uint64_t ceiling;
    struct watcher_queue parked;
    bool handled_request; /* the last step has handled a request */
    bool has_new_watch;   /* a watch had no start revision, so the client is not resuming */
    mono_ms leaves_at;
    mono_ms notices_at;
};

/* ---- The messages of one watch ---- */

struct events_sent {
    enum watch_found found; /* by the last read */
    uint64_t revision;      /* of the last event; 0: there was none */
    bool is_fragment;       /* that revision has further events */
};

/* KV_BYTES: an upper bound, without key and value */
enum { MESSAGE_BYTES = 1 << 20, KV_BYTES = 64 };

struct event_batch {
    struct buf *events; /* of struct watch_event */
    size_t count, size;
    size_t earlier; /* the number of events before the last revision */
    struct events_sent last;
};

static Etcd__WatchResponse *events_message(struct call *call, int64_t id, uint64_t revision)
{
    Etcd__WatchResponse *answer = etcd_message(call, &etcd__watch_response__descriptor);

    answer->header = etcd_header(call, revision);
    answer->watch_id = id;
    return answer;
}

static size_t size_of(const struct state_kv *kv)
{
    return (size_t)KV_BYTES + kv->key_size + kv->value_size;
}

static void add_event(struct event_batch *b, const struct watcher *w, struct watch_event *event)
{
    event->previous.version = w->prev_kv ? event->previous.version : 0;
    buf_put(b->events, event, sizeof *event);
    b->earlier = event->kv.mod_revision == b->last.revision ? b->earlier : b->count;
    b->count++;
    b->size += size_of(&event->kv) + (event->previous.version ? size_of(&event->previous) : 0);
    b->last.revision = event->kv.mod_revision;
    b->last.is_fragment = watch_revision(w->open) < b->last.revision;
}

/* Returns true if the batch of events is ready to be sent. In JSON, two revisions never share a
 * message, because LavinMQ reads only the first event. */
static bool is_complete(const struct call *call, const struct watcher *w,
                        const struct event_batch *b)
{
    bool is_full = b->size > MESSAGE_BYTES;

    return b->last.is_fragment ? is_full && w->fragment : is_full || (b->count && !call->is_duplex);
}

/* Reads the watch's next events into the batch. If there is a `ceiling`, it examines one change at
 * a time, because an event cannot be put back. */
static void gather(const struct call *call, const struct watcher *w, uint64_t ceiling,
                   struct event_batch *b)
{
    uint64_t left = CALL_STEP_CHANGES;
    struct watch_event event;

    do {
        uint64_t given = ceiling == UINT64_MAX && left ? left : 1, budget = given;

        b->last.found = watch_read(w->open, &budget, &event);
        left -= left ? given - budget : 0;
        if (b->last.found == WATCH_EVENT) {
            add_event(b, w, &event);
        } else if (b->last.found != WATCH_LATER) {
            return;
        }
    } while (!is_complete(call, w, b) &&
             (b->last.is_fragment || (left && watch_revision(w->open) < ceiling)));
}

static Etcd__Event *event_of(struct call *call, const struct watch_event *from)
{
    Etcd__Event *event = etcd_message(call, &etcd__event__descriptor);

    event->type = from->deleted ? ETCD__EVENT__EVENT_TYPE__DELETE : ETCD__EVENT__EVENT_TYPE__PUT;
    event->kv = etcd_kv(call, from->kv);
    event->prev_kv = from->previous.version ? etcd_kv(call, from->previous) : NULL;
    return event;
}

/* Sends one message with these events. Its header has the revision of the last event, because some
 * clients resume after the header's revision. */
static void send_message(struct call *call, int64_t id, const struct watch_event *events,
                         size_t count, bool is_fragment)
{
    Etcd__WatchResponse *answer = events_message(call, id, events[count - 1].kv.mod_revision);

    answer->fragment = is_fragment;
    answer->events = pool_list(&call->calls->scratch, count);
    for (; answer->n_events < count; answer->n_events++) {
        answer->events[answer->n_events] = event_of(call, &events[answer->n_events]);
    }
    call_send(call, &answer->base);
}

/* Sends the watch's next events, as many as one step allows. It begins no revision above `ceiling`,
 * unless the history has no change from the watch's position up to the ceiling. A revision that
 * would make a message too large gets a separate message. */
static struct events_sent events_send(struct call *call, const struct watcher *w, uint64_t ceiling)
{
    struct event_batch b = {.events = call_text(call)};

    gather(call, w, ceiling, &b);
    const struct watch_event *events = (const void *)b.events->data;
    size_t apart = b.size > MESSAGE_BYTES ? b.earlier : 0;
    if (apart > 0) {
        send_message(call, w->id, events, apart, false);
    }
    if (b.count > 0) {
        send_message(call, w->id, events + apart, b.count - apart, b.last.is_fragment);
    }
    return b.last;
}

/* ---- The stream ---- */

static uint64_t revision_now(const struct call *call)
{
    return state_revision(call_state(call));
}

static void make_ready(struct watch_stream *s, struct watcher *w)
{
    if (!w->queue) {
        watcher_enqueue(w, &s->ready);
    }
}

static void send_cancelled(struct call *call, int64_t id, uint64_t oldest)
{
    Etcd__WatchResponse *answer = events_message(call, id, revision_now(call));

    answer->canceled = true;
    answer->compact_revision = (int64_t)oldest;
    call_send(call, &answer->base);
}

/* ---- Progress ---- */

static void set_ceiling(struct watch_stream *s, uint64_t ceiling)
{
    s->ceiling = ceiling;
    while (!TAILQ_EMPTY(&s->parked)) {
        watcher_enqueue(TAILQ_FIRST(&s->parked), &s->ready);
    }
}

/* Schedules a requested progress answer for the current revision, unless a watch starts in the
 * future. That happens if its client comes from a member that is ahead of this one. */
static void plan_progress(struct call *call, struct watch_stream *s)
{
    if (s->has_pending_progress && !watchers_start_in_future(&s->all, revision_now(call))) {
        s->has_pending_progress = false;
        set_ceiling(s, revision_now(call));
    }
}

static void send_progress(struct call *call, struct watch_stream *s)
{
    call_send(call, &events_message(call, NO_WATCH, s->ceiling)->base);
    set_ceiling(s, NO_CEILING);
}

static void plan_notices(struct call *call, struct watch_stream *s)
{
    if (call->calls->now < s->notices_at) {
        return;
    }
    s->notices_at = call->calls->now + NOTICE_MS;
    for (struct watcher *w = NULL; (w = watchers_each(&s->all, w)) != NULL;) {
        if (w->progress_notify && w->waits_for <= revision_now(call)) {
            w->is_notice_due = true;
            make_ready(s, w);
        }
    }
}

/* ---- Events ---- */

static void serve_watcher(struct call *call, struct watch_stream *s, struct watcher *w)
{
    if (watch_revision(w->open) >= s->ceiling) {
        watcher_enqueue(w, &s->parked);
        return;
    }
    const struct events_sent sent = events_send(call, w, s->ceiling);
    s->fragmented = sent.is_fragment ? w : NULL;
    w->is_notice_due = w->is_notice_due && !sent.revision;
    if (sent.revision > s->ceiling) {
        set_ceiling(s, sent.revision);
    }
    if (sent.found == WATCH_CANCELLED) {
        call->frontend->watches_cancelled++;
        send_cancelled(call, w->id, watch_restart_revision(w->open));
        watchers_close(&s->all, w);
    } else if (sent.found != WATCH_IDLE || (w->is_notice_due && s->ceiling != NO_CEILING)) {
        watcher_enqueue(w, &s->ready);
    } else {
        watcher_enqueue(w, NULL);
        if (w->is_notice_due) {
            w->is_notice_due = false;
            call_send(call, &events_message(call, w->id, revision_now(call))->base);
        }
    }
}

/* Serves the next ready watch, or sends a progress answer that is due. Returns false if there is
 * nothing to send. */
static bool send_next(struct call *call, struct watch_stream *s)
{
    struct watcher *w = s->fragmented ? s->fragmented : TAILQ_FIRST(&s->ready);

    if (w) {
        serve_watcher(call, s, w);
    } else if (s->ceiling != NO_CEILING) {
        send_progress(call, s);
    } else {
        return false;
    }
    return true;
}

/* ---- Requests ---- */

static void send_created(struct call *call, int64_t id, const char *refusal)
{
    Etcd__WatchResponse *answer = events_message(call, id, revision_now(call));

    answer->created = true;
    answer->canceled = refusal != NULL;
    answer->cancel_reason = pool_text(&call->calls->scratch, refusal ? refusal : "");
    call_send(call, &answer->base);
}

/* Returns true if the watch appears to wait for a lock: etcd's libraries do that by watching a
 * single key in the lock's queue. That key may be gone by now. */
static bool waits_for_lock(const struct call *call, const Etcd__WatchCreateRequest *request)
{
    const uint8_t *key = request->key.data;
    const uint8_t *slash =
        request->key.len && !request->range_end.len ? memrchr(key, '/', request->key.len) : NULL;

    return slash && state_lock_queue(call_state(call), key, (size_t)(slash - key)).length > 0;
}

static enum etcd_failure open_watch(struct call *call, const Etcd__WatchCreateRequest *request,
                                    struct watch_options options)
{
    struct watch_stream *s = call->own;

    for (size_t i = 0; i < request->n_filters; i++) {
        if (request->filters[i] == ETCD__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT) {
            options.no_puts = true;
        } else {
            options.no_deletes = true;
        }
    }
    options.start = request->start_revision < 0 ? 1 : (uint64_t)request->start_revision;
    options.needs_deleted = request->prev_kv;
    s->has_new_watch |= options.start == 0;
    struct watcher *w =
        watchers_open(&s->all, call, request->watch_id, options, waits_for_lock(call, request));
    if (!w) {
        call->frontend->has_reached[LIMIT_WATCHES] = true;
        return ETCD_TOO_MANY;
    }
    w->prev_kv = request->prev_kv;
    w->fragment = request->fragment;
    w->progress_notify = request->progress_notify;
    make_ready(s, w); /* a progress answer may be due before the next turn reports it */
    send_created(call, w->id, NULL);
    return ETCD_OK;
}

static enum etcd_failure create(struct call *call, const Etcd__WatchCreateRequest *request)
{
    ProtobufCBinaryData key = request->key.len ? request->key : etcd_bytes((const uint8_t *)"", 1);
    struct watch_stream *s = call->own;
    struct watch_options options = {0};
    enum etcd_failure failure = compile_span(key, request->range_end, call->user, &options.span);

    if (failure) {
        return failure;
    }
    if (!span_has(&options.span, key.data, key.len)) {
        send_created(call, NO_WATCH, "mvcc: watcher range is empty");
    } else if (request->watch_id && watchers_find(&s->all, request->watch_id)) {
        send_created(call, NO_WATCH, "mvcc: duplicate watch ID provided on the WatchStream");
    } else {
        return open_watch(call, request, options);
    }
    return ETCD_OK;
}

static enum etcd_failure apply_request(struct call *call, const Etcd__WatchRequest *request)
{
    struct watch_stream *s = call->own;

    if (request->request_union_case == ETCD__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST) {
        return create(call, request->create_request);
    }
    if (request->request_union_case == ETCD__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST) {
        s->has_pending_progress = true;
    } else if (request->request_union_case) {
        struct watcher *w = watchers_find(&s->all, request->cancel_request->watch_id);

        if (w) {
            send_cancelled(call, w->id, 0);
            watchers_close(&s->all, w);
        }
    }
    return ETCD_OK;
}

/* ---- Steps ---- */

static void serve(struct call *call);

static void end_as_too_many(struct call *call)
{
    const struct watch_stream *s = call->own;

    if (call->calls->now < s->leaves_at) {
        call_sleep(call, s->leaves_at, end_as_too_many);
    } else {
        call_fail(call, -RD_ETOO_MANY,
                  "too many watches are open: try again, or raise [api] max_streams");
    }
}

/* Returns true if a stream that has hit the limit of watches should be ended, so that the client
 * tries another member. In a rolling restart, the watches of three members move to two. The Go
 * client never retries a single refused watch, but takes a whole stream to the next member, without
 * a pause. */
static bool may_fit_elsewhere(const struct call *call, const struct watch_stream *s)
{
    return call->is_duplex && !s->has_new_watch && s->all.count < s->all.slots->max;
}

/* Handles the stream's next request. An error ends a JSON stream, but over gRPC it only refuses
 * that watch, because the other watches belong to other parts of the application. */
static void take_request(struct call *call)
{
    const struct call_error error = etcd_error(apply_request(call, call_request(call)));
    struct watch_stream *s = call->own;

    if (error.detail == ETCD_TOO_MANY && may_fit_elsewhere(call, s)) {
        s->leaves_at = call->calls->now + CALL_RETRY_MS;
        end_as_too_many(call);
        return;
    }
    if (error.detail && !call->is_duplex) {
        call_end(call, &error);
        return;
    }
    if (error.detail) {
        send_created(call, NO_WATCH, etcd_translate(&error).text);
    }
    call_drop_request(call);
    call->sink->hold(call->client);
    call_yield(call, serve);
}

/* Returns true if the next step should handle a request instead of sending events. Over gRPC the
 * two alternate, because requests can come without end. */
static bool is_turn_of_request(const struct call *call, const struct watch_stream *s)
{
    bool is_turn_of_events = call->is_duplex && s->handled_request && !TAILQ_EMPTY(&s->ready);

    return call->inputs_count > 0 && !is_turn_of_events && !s->fragmented &&
           s->ceiling == NO_CEILING;
}

/* Puts an idle stream to sleep, or ends it if it has no watch and expects no more requests, because
 * Patroni would wait for events for ever. A pending progress answer needs a timer, because changes
 * of other keys do not wake the call. */
static void sleep_or_end(struct call *call, const struct watch_stream *s)
{
    if (RB_EMPTY(&s->all.ids) && !call->expects_more) {
        call_reply(call, NULL);
    } else {
        call_sleep(call,
                   s->has_pending_progress ? call->calls->now + EARLY_AGAIN_MS : s->notices_at,
                   serve);
    }
}

/* Does one step of the stream: handles a request, sends a message or sleeps. It checks for a
 * shutdown itself, because the call engine cuts only a waiting stream, and a client can keep this
 * one busy. */
static void serve(struct call *call)
{
    struct watch_stream *s = call->own;

    if (call->frontend->is_draining && call->expects_more) {
        call_cut(call, calls_stop_error(false));
        return;
    }
    if (call_block_if_full(call, serve)) {
        return;
    }
    plan_progress(call, s);
    plan_notices(call, s);
    s->handled_request = is_turn_of_request(call, s);
    if (s->handled_request) {
        take_request(call);
    } else if (send_next(call, s)) {
        call_yield(call, serve);
    } else {
        sleep_or_end(call, s);
    }
}

static void on_ready(struct call *call, uint32_t place)
{
    struct watch_stream *s = call->own;

    make_ready(s, watchers_at(&s->all, place));
}

static void done(struct call *call)
{
    struct watch_stream *s = call->own;

    watchers_done(&s->all);
}

static void begin(struct call *call)
{
    const Etcd__WatchRequest *first = call_request(call);
    bool creates =
        first && first->request_union_case == ETCD__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;

    if (call->is_held || call_hold(call, creates && waits_for_lock(call, first->create_request))) {
        if (first) {
            take_request(call);
        } else {
            serve(call);
        }
    } else {
        call_refuse_held(call, begin);
    }
}

/* Starts a Watch stream. It does not ask the leader, so that a watch after a read misses as little
 * as possible, and works without a quorum. */
void etcd_watch(struct call *call)
{
    struct watch_stream *s = call_alloc_state(call, sizeof *s, done);

    watchers_init(&s->all, &call->frontend->watches);
    TAILQ_INIT(&s->ready);
    TAILQ_INIT(&s->parked);
    s->ceiling = NO_CEILING;
    s->notices_at = call->calls->now + NOTICE_MS;
    call->on_ready = on_ready;
    begin(call);
}
