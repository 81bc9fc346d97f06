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
    struct watchers watchers;
    struct watcher_queue ready_watchers;
    /* a watch that has sent part of a revision, and blocks all others */
    struct watcher *fragmenting_watcher;
    bool has_pending_progress;
    /* The revision of the next progress answer. Until then, requests wait, and watches that have
     * reached it are parked. So steady writes do not delay the answer. */
    uint64_t progress_revision;
    struct watcher_queue waiting_for_progress;
    bool last_step_was_request; /* the last step has handled a request */
    bool has_unresumed_watch;   /* a watch had no start revision, so the client is not resuming */
    mono_ms close_at;
    mono_ms next_progress_notify_at;
};

/* ---- The messages of one watch ---- */

struct event_send_result {
    enum watch_read_result read_result; /* by the last read */
    uint64_t last_revision;             /* of the last event; 0: there was none */
    bool is_fragment;                   /* that revision has further events */
};

/* KV_BYTES: an upper bound, without key and value */
enum { MESSAGE_BYTES = 1 << 20, KV_BYTES = 64 };

struct event_batch {
    struct buf *events; /* of struct watch_event */
    size_t count, size;
    size_t last_revision_start; /* the number of events before the last revision */
    struct event_send_result outcome;
};

static Etcd__WatchResponse *new_watch_response(struct call *call, int64_t id, uint64_t revision)
{
    Etcd__WatchResponse *answer = etcd_new_scratch_message(call, &etcd__watch_response__descriptor);

    answer->header = etcd_new_header(call, revision);
    answer->watch_id = id;
    return answer;
}

static size_t estimate_kv_size(const struct state_kv *kv)
{
    return (size_t)KV_BYTES + kv->key_size + kv->value_size;
}

static void add_event(struct event_batch *b, const struct watcher *w, struct watch_event *event)
{
    event->previous.version = w->wants_prev_kv ? event->previous.version : 0;
    buf_put(b->events, event, sizeof *event);
    b->last_revision_start =
        event->kv.mod_revision == b->outcome.last_revision ? b->last_revision_start : b->count;
    b->count++;
    b->size += estimate_kv_size(&event->kv) +
               (event->previous.version ? estimate_kv_size(&event->previous) : 0);
    b->outcome.last_revision = event->kv.mod_revision;
    b->outcome.is_fragment = watch_progress_revision(w->state_watch) < b->outcome.last_revision;
}

/* Returns true if the batch of events is ready to be sent. In JSON, two revisions never share a
 * message, because LavinMQ reads only the first event. */
static bool is_batch_complete(const struct call *call, const struct watcher *w,
                              const struct event_batch *b)
{
    bool is_full = b->size > MESSAGE_BYTES;

    return b->outcome.is_fragment ? is_full && w->allows_fragments
                                  : is_full || (b->count && !call->is_duplex);
}

/* Reads the watch's next events into the batch. If there is a `ceiling`, it examines one change at
 * a time, because an event cannot be put back. */
static void gather_events(const struct call *call, const struct watcher *w, uint64_t ceiling,
                          struct event_batch *b)
{
    uint64_t left = CALL_STEP_CHANGES;
    struct watch_event event;

    do {
        uint64_t given = ceiling == UINT64_MAX && left ? left : 1, budget = given;

        b->outcome.read_result = watch_read(w->state_watch, &budget, &event);
        left -= left ? given - budget : 0;
        if (b->outcome.read_result == WATCH_EVENT) {
            add_event(b, w, &event);
        } else if (b->outcome.read_result != WATCH_LATER) {
            return;
        }
    } while (
        !is_batch_complete(call, w, b) &&
        (b->outcome.is_fragment || (left && watch_progress_revision(w->state_watch) < ceiling)));
}

static Etcd__Event *build_etcd_event(struct call *call, const struct watch_event *from)
{
    Etcd__Event *event = etcd_new_scratch_message(call, &etcd__event__descriptor);

    event->type = from->deleted ? ETCD__EVENT__EVENT_TYPE__DELETE : ETCD__EVENT__EVENT_TYPE__PUT;
    event->kv = etcd_new_key_value(call, from->kv);
    event->prev_kv = from->previous.version ? etcd_new_key_value(call, from->previous) : NULL;
    return event;
}

/* Sends one message with these events. Its header has the revision of the last event, because some
 * clients resume after the header's revision. */
static void send_message(struct call *call, int64_t id, const struct watch_event *events,
                         size_t count, bool is_fragment)
{
    Etcd__WatchResponse *answer = new_watch_response(call, id, events[count - 1].kv.mod_revision);

    answer->fragment = is_fragment;
    answer->events = pool_pointer_array(&call->calls->scratch, count);
    for (; answer->n_events < count; answer->n_events++) {
        answer->events[answer->n_events] = build_etcd_event(call, &events[answer->n_events]);
    }
    call_send(call, &answer->base);
}

/* Sends the watch's next events, as many as one step allows. It begins no revision above `ceiling`,
 * unless the history has no change from the watch's position up to the ceiling. A revision that
 * would make a message too large gets a separate message. */
static struct event_send_result send_next_events(struct call *call, const struct watcher *w,
                                                 uint64_t ceiling)
{
    struct event_batch b = {.events = call_text_buffer(call)};

    gather_events(call, w, ceiling, &b);
    const struct watch_event *events = (const void *)b.events->data;
    size_t apart = b.size > MESSAGE_BYTES ? b.last_revision_start : 0;
    if (apart > 0) {
        send_message(call, w->id, events, apart, false);
    }
    if (b.count > 0) {
        send_message(call, w->id, events + apart, b.count - apart, b.outcome.is_fragment);
    }
    return b.outcome;
}

/* ---- The stream ---- */

static uint64_t current_revision(const struct call *call)
{
    return state_revision(call_state(call));
}

static void mark_watcher_ready(struct watch_stream *s, struct watcher *w)
{
    if (!w->queue) {
        watcher_enqueue(w, &s->ready_watchers);
    }
}

static void send_cancelled(struct call *call, int64_t id, uint64_t oldest)
{
    Etcd__WatchResponse *answer = new_watch_response(call, id, current_revision(call));

    answer->canceled = true;
    answer->compact_revision = (int64_t)oldest;
    call_send(call, &answer->base);
}

/* ---- Progress ---- */

static void set_progress_revision(struct watch_stream *s, uint64_t ceiling)
{
    s->progress_revision = ceiling;
    while (!TAILQ_EMPTY(&s->waiting_for_progress)) {
        watcher_enqueue(TAILQ_FIRST(&s->waiting_for_progress), &s->ready_watchers);
    }
}

/* Schedules a requested progress answer for the current revision, unless a watch starts in the
 * future. That happens if its client comes from a member that is ahead of this one. */
static void schedule_progress_reply(struct call *call, struct watch_stream *s)
{
    if (s->has_pending_progress &&
        !watchers_any_future_start(&s->watchers, current_revision(call))) {
        s->has_pending_progress = false;
        set_progress_revision(s, current_revision(call));
    }
}

static void send_progress(struct call *call, struct watch_stream *s)
{
    call_send(call, &new_watch_response(call, NO_WATCH, s->progress_revision)->base);
    set_progress_revision(s, NO_CEILING);
}

static void schedule_progress_notifies(struct call *call, struct watch_stream *s)
{
    if (call->calls->now < s->next_progress_notify_at) {
        return;
    }
    s->next_progress_notify_at = call->calls->now + NOTICE_MS;
    for (struct watcher *w = NULL; (w = watchers_next(&s->watchers, w)) != NULL;) {
        if (w->progress_notify && w->awaited_revision <= current_revision(call)) {
            w->is_progress_due = true;
            mark_watcher_ready(s, w);
        }
    }
}

/* ---- Events ---- */

static void serve_watcher(struct call *call, struct watch_stream *s, struct watcher *w)
{
    if (watch_progress_revision(w->state_watch) >= s->progress_revision) {
        watcher_enqueue(w, &s->waiting_for_progress);
        return;
    }
    const struct event_send_result sent = send_next_events(call, w, s->progress_revision);
    s->fragmenting_watcher = sent.is_fragment ? w : NULL;
    w->is_progress_due = w->is_progress_due && !sent.last_revision;
    if (sent.last_revision > s->progress_revision) {
        set_progress_revision(s, sent.last_revision);
    }
    if (sent.read_result == WATCH_CANCELLED) {
        call->frontend->watches_cancelled++;
        send_cancelled(call, w->id, watch_restart_revision(w->state_watch));
        watchers_close(&s->watchers, w);
    } else if (sent.read_result != WATCH_IDLE ||
               (w->is_progress_due && s->progress_revision != NO_CEILING)) {
        watcher_enqueue(w, &s->ready_watchers);
    } else {
        watcher_enqueue(w, NULL);
        if (w->is_progress_due) {
            w->is_progress_due = false;
            call_send(call, &new_watch_response(call, w->id, current_revision(call))->base);
        }
    }
}

/* Serves the next ready watch, or sends a progress answer that is due. Returns false if there is
 * nothing to send. */
static bool send_events_or_progress(struct call *call, struct watch_stream *s)
{
    struct watcher *w =
        s->fragmenting_watcher ? s->fragmenting_watcher : TAILQ_FIRST(&s->ready_watchers);

    if (w) {
        serve_watcher(call, s, w);
    } else if (s->progress_revision != NO_CEILING) {
        send_progress(call, s);
    } else {
        return false;
    }
    return true;
}

/* ---- Requests ---- */

static void send_created(struct call *call, int64_t id, const char *refusal)
{
    Etcd__WatchResponse *answer = new_watch_response(call, id, current_revision(call));

    answer->created = true;
    answer->canceled = refusal != NULL;
    answer->cancel_reason = pool_strdup(&call->calls->scratch, refusal ? refusal : "");
    call_send(call, &answer->base);
}

/* Returns true if the watch appears to wait for a lock: etcd's libraries do that by watching a
 * single key in the lock's queue. That key may be gone by now. */
static bool is_lock_waiter_watch(const struct call *call, const Etcd__WatchCreateRequest *request)
{
    const uint8_t *key = request->key.data;
    const uint8_t *slash =
        request->key.len && !request->range_end.len ? memrchr(key, '/', request->key.len) : NULL;

    return slash && state_lock_queue(call_state(call), key, (size_t)(slash - key)).length > 0;
}

static enum etcd_failure open_watch(struct call *call, const Etcd__WatchCreateRequest *request,
                                    struct watch_options options)
{
    struct watch_stream *s = call->handler_state;

    for (size_t i = 0; i < request->n_filters; i++) {
        if (request->filters[i] == ETCD__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT) {
            options.no_puts = true;
        } else {
            options.no_deletes = true;
        }
    }
    options.start_revision = request->start_revision < 0 ? 1 : (uint64_t)request->start_revision;
    options.needs_deleted_value = request->prev_kv;
    s->has_unresumed_watch |= options.start_revision == 0;
    struct watcher *w = watchers_open(&s->watchers, call, request->watch_id, options,
                                      is_lock_waiter_watch(call, request));
    if (!w) {
        call->frontend->has_reached_limit[LIMIT_WATCHES] = true;
        return ETCD_TOO_MANY;
    }
    w->wants_prev_kv = request->prev_kv;
    w->allows_fragments = request->fragment;
    w->progress_notify = request->progress_notify;
    mark_watcher_ready(s, w); /* a progress answer may be due before the next turn reports it */
    send_created(call, w->id, NULL);
    return ETCD_OK;
}

static enum etcd_failure create_watch(struct call *call, const Etcd__WatchCreateRequest *request)
{
    ProtobufCBinaryData key =
        request->key.len ? request->key : etcd_borrow_bytes((const uint8_t *)"", 1);
    struct watch_stream *s = call->handler_state;
    struct watch_options options = {0};
    enum etcd_failure failure = compile_span(key, request->range_end, call->user, &options.span);

    if (failure) {
        return failure;
    }
    if (!span_has_key(&options.span, key.data, key.len)) {
        send_created(call, NO_WATCH, "mvcc: watcher range is empty");
    } else if (request->watch_id && watchers_find(&s->watchers, request->watch_id)) {
        send_created(call, NO_WATCH, "mvcc: duplicate watch ID provided on the WatchStream");
    } else {
        return open_watch(call, request, options);
    }
    return ETCD_OK;
}

static enum etcd_failure apply_request(struct call *call, const Etcd__WatchRequest *request)
{
    struct watch_stream *s = call->handler_state;

    if (request->request_union_case == ETCD__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST) {
        return create_watch(call, request->create_request);
    }
    if (request->request_union_case == ETCD__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST) {
        s->has_pending_progress = true;
    } else if (request->request_union_case) {
        struct watcher *w = watchers_find(&s->watchers, request->cancel_request->watch_id);

        if (w) {
            send_cancelled(call, w->id, 0);
            watchers_close(&s->watchers, w);
        }
    }
    return ETCD_OK;
}

/* ---- Steps ---- */

static void serve_stream(struct call *call);

static void fail_too_many_watches(struct call *call)
{
    const struct watch_stream *s = call->handler_state;

    if (call->calls->now < s->close_at) {
        call_sleep(call, s->close_at, fail_too_many_watches);
    } else {
        call_fail(call, -RD_ETOO_MANY,
                  "too many watches are open: try again, or raise [api] max_streams");
    }
}

/* Returns true if a stream that has hit the limit of watches should be ended, so that the client
 * tries another member. In a rolling restart, the watches of three members move to two. The Go
 * client never retries a single refused watch, but takes a whole stream to the next member, without
 * a pause. */
static bool should_try_other_member(const struct call *call, const struct watch_stream *s)
{
    return call->is_duplex && !s->has_unresumed_watch &&
           s->watchers.count < s->watchers.limit_slots->max;
}

/* Handles the stream's next request. An error ends a JSON stream, but over gRPC it only refuses
 * that watch, because the other watches belong to other parts of the application. */
static void handle_next_request(struct call *call)
{
    const struct call_error error = etcd_failure_to_error(apply_request(call, call_request(call)));
    struct watch_stream *s = call->handler_state;

    if (error.protocol_error_code == ETCD_TOO_MANY && should_try_other_member(call, s)) {
        s->close_at = call->calls->now + CALL_RETRY_MS;
        fail_too_many_watches(call);
        return;
    }
    if (error.protocol_error_code && !call->is_duplex) {
        call_end_with_error(call, &error);
        return;
    }
    if (error.protocol_error_code) {
        send_created(call, NO_WATCH, etcd_error_to_status(&error).text);
    }
    call_drop_request(call);
    call->sink->watch_for_disconnect(call->client);
    call_yield(call, serve_stream);
}

/* Returns true if the next step should handle a request instead of sending events. Over gRPC the
 * two alternate, because requests can come without end. */
static bool should_handle_request(const struct call *call, const struct watch_stream *s)
{
    bool is_turn_of_events =
        call->is_duplex && s->last_step_was_request && !TAILQ_EMPTY(&s->ready_watchers);

    return call->pending_count > 0 && !is_turn_of_events && !s->fragmenting_watcher &&
           s->progress_revision == NO_CEILING;
}

/* Puts an idle stream to sleep, or ends it if it has no watch and expects no more requests, because
 * Patroni would wait for events for ever. A pending progress answer needs a timer, because changes
 * of other keys do not wake the call. */
static void sleep_or_end_stream(struct call *call, const struct watch_stream *s)
{
    if (RB_EMPTY(&s->watchers.tree_by_id) && !call->expects_more_requests) {
        call_reply(call, NULL);
    } else {
        call_sleep(call,
                   s->has_pending_progress ? call->calls->now + EARLY_AGAIN_MS
                                           : s->next_progress_notify_at,
                   serve_stream);
    }
}

/* Does one step of the stream: handles a request, sends a message or sleeps. It checks for a
 * shutdown itself, because the call engine cuts only a waiting stream, and a client can keep this
 * one busy. */
static void serve_stream(struct call *call)
{
    struct watch_stream *s = call->handler_state;

    if (call->frontend->is_draining && call->expects_more_requests) {
        call_abort_for_retry(call, calls_shutdown_error(false));
        return;
    }
    if (call_block_if_full(call, serve_stream)) {
        return;
    }
    schedule_progress_reply(call, s);
    schedule_progress_notifies(call, s);
    s->last_step_was_request = should_handle_request(call, s);
    if (s->last_step_was_request) {
        handle_next_request(call);
    } else if (send_events_or_progress(call, s)) {
        call_yield(call, serve_stream);
    } else {
        sleep_or_end_stream(call, s);
    }
}

static void on_watcher_ready(struct call *call, uint32_t place)
{
    struct watch_stream *s = call->handler_state;

    mark_watcher_ready(s, watchers_find_by_offset(&s->watchers, place));
}

static void close_stream_watchers(struct call *call)
{
    struct watch_stream *s = call->handler_state;

    watchers_done(&s->watchers);
}

static void begin_stream(struct call *call)
{
    const Etcd__WatchRequest *first = call_request(call);
    bool creates =
        first && first->request_union_case == ETCD__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;

    if (call->holds_stream_slot ||
        call_take_stream_slot(call, creates && is_lock_waiter_watch(call, first->create_request))) {
        if (first) {
            handle_next_request(call);
        } else {
            serve_stream(call);
        }
    } else {
        call_refuse_over_limit(call, begin_stream);
    }
}

/* Starts a Watch stream. It does not ask the leader, so that a watch after a read misses as little
 * as possible, and works without a quorum. */
void etcd_watch(struct call *call)
{
    struct watch_stream *s = call_alloc_state(call, sizeof *s, close_stream_watchers);

    watchers_init(&s->watchers, &call->frontend->watch_slots);
    TAILQ_INIT(&s->ready_watchers);
    TAILQ_INIT(&s->waiting_for_progress);
    s->progress_revision = NO_CEILING;
    s->next_progress_notify_at = call->calls->now + NOTICE_MS;
    call->on_watch_ready = on_watcher_ready;
    begin_stream(call);
}
