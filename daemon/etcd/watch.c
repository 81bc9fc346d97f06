/* The call watch. Events are read from the history only while the client has room for them. Two
 * revisions never share a message, because LavinMQ reads only the first event. */
#include "etcd/compile.h"
#include "etcd/handlers.h"

enum { PROGRESS_MS = 600000, FRAGMENT_BYTES = 1 << 20, NO_WATCH = -1 };

struct wish { /* what the client has said of one watch */
    int64_t id;
    bool prev_kv, fragment, progress_notify;
};

struct stream {          /* the `own` of the call */
    struct wish *wishes; /* by the places of its watches */
    uint32_t capacity;
    uint32_t turn;       /* the place that may send next */
    uint64_t fragmented; /* a revision of which that one has sent only a part; 0: none */
    int64_t next_id;
    mono_ms progress_at;
};

static struct stream *stream_of(const struct call *call)
{
    return call->own;
}

static struct wish *wish_of(const struct call *call, const struct call_watch *w)
{
    return &stream_of(call)->wishes[w - call->watches];
}

static Etcd__WatchResponse *answer_for(struct call *call, int64_t id)
{
    Etcd__WatchResponse *answer = etcd_message(call, &etcd__watch_response__descriptor);

    answer->header = etcd_header_now(call);
    answer->watch_id = id;
    return answer;
}

/* `w` is NULL for a watch that is refused. */
static void cancel(struct call *call, struct call_watch *w, uint64_t oldest, const char *why)
{
    Etcd__WatchResponse *answer = answer_for(call, w ? wish_of(call, w)->id : NO_WATCH);

    answer->created = !w;
    answer->canceled = true;
    answer->compact_revision = (int64_t)oldest;
    answer->cancel_reason = pool_text(&call->calls->scratch, why);
    call_send(call, &answer->base);
    if (w) {
        call_unwatch(w);
    }
}

/* The revision up to which these watches have sent everything. */
static void send_progress(struct call *call, int64_t id, uint32_t from, uint32_t to)
{
    Etcd__WatchResponse *answer = answer_for(call, id);

    for (uint32_t i = from; i < to; i++) {
        const struct watch *open = call->watches[i].open;

        if (open && (int64_t)watch_revision(open) < answer->header->revision) {
            answer->header->revision = (int64_t)watch_revision(open);
        }
    }
    call_send(call, &answer->base);
}

/* ---- Events ---- */

struct batch { /* events of one revision */
    uint64_t revision;
    void **events;
    uint32_t count, capacity;
    size_t size;
};

static void add_event(struct call *call, const struct call_watch *w, const struct watch_event *from,
                      struct batch *batch)
{
    Etcd__Event *event = etcd_message(call, &etcd__event__descriptor);

    event->type = from->deleted ? ETCD__EVENT__EVENT_TYPE__DELETE : ETCD__EVENT__EVENT_TYPE__PUT;
    event->kv = etcd_kv(call, from->kv);
    event->prev_kv =
        wish_of(call, w)->prev_kv && from->previous.version ? etcd_kv(call, from->previous) : NULL;
    batch->revision = from->kv.mod_revision;
    batch->size += protobuf_c_message_get_packed_size(&event->base);
    batch->events = mem_grow(batch->events, batch->count, &batch->capacity, sizeof(void *));
    batch->events[batch->count++] = event;
}

/* After the first event it examines one change at a time, so that it stops at the revision's end. */
static enum watch_found gather(struct call *call, struct call_watch *w, struct batch *batch)
{
    size_t size_max = wish_of(call, w)->fragment ? FRAGMENT_BYTES : ETCD_ANSWER_MAX;
    enum watch_found found;
    struct watch_event event;

    do {
        uint64_t budget = batch->revision ? 1 : CALL_STEP_CHANGES;

        found = watch_read(w->open, &budget, &event);
        if (found == WATCH_EVENT) {
            add_event(call, w, &event, batch);
        }
    } while (found != WATCH_CANCELLED && watch_revision(w->open) < batch->revision &&
             batch->size <= size_max);
    (void)pool_keep(&call->calls->scratch, batch->events);
    return found;
}

static void send_revision(struct call *call, struct call_watch *w)
{
    struct stream *s = stream_of(call);
    struct batch batch = {.revision = s->fragmented};
    enum watch_found found = gather(call, w, &batch);

    w->is_ready = found != WATCH_IDLE;
    s->fragmented = 0;
    if (found == WATCH_CANCELLED) {
        call->entrance->watches_cancelled++;
        cancel(call, w, state_history(call_state(call)).oldest, "");
    } else if (batch.size > ETCD_ANSWER_MAX) {
        cancel(call, w, 0, "raftd: the events of one revision are above 8 MiB; set \"fragment\"");
    } else if (batch.revision) {
        Etcd__WatchResponse *answer = answer_for(call, wish_of(call, w)->id);

        answer->header->revision = (int64_t)batch.revision;
        answer->n_events = batch.count;
        answer->events = (void *)batch.events;
        answer->fragment = watch_revision(w->open) < batch.revision;
        s->fragmented = answer->fragment ? batch.revision : 0;
        call_send(call, &answer->base);
    }
}

/* The watches of a stream take turns, but the fragments of a revision stay together. */
static bool send_next(struct call *call)
{
    struct stream *s = stream_of(call);

    for (uint32_t i = 0; i < call->watches_count; i++, s->turn++) {
        s->turn %= call->watches_count;
        if (call->watches[s->turn].is_ready) {
            send_revision(call, &call->watches[s->turn]);
            s->turn += !s->fragmented;
            return true;
        }
    }
    return false;
}

/* Without a watch or further requests the stream ends: Patroni would wait for events for ever. */
static void rest(struct call *call, call_step *next)
{
    struct stream *s = stream_of(call);
    bool is_due = call->calls->now >= s->progress_at, has_watch = false;

    for (uint32_t i = 0; i < call->watches_count; i++) {
        has_watch = has_watch || call->watches[i].open;
        if (is_due && call->watches[i].open && s->wishes[i].progress_notify) {
            send_progress(call, s->wishes[i].id, i, i + 1);
        }
    }
    s->progress_at = is_due ? call->calls->now + PROGRESS_MS : s->progress_at;
    if (has_watch || call->expects_more) {
        call_sleep(call, s->progress_at, next);
    } else {
        call_reply(call, NULL);
    }
}

/* ---- Requests ---- */

static struct call_watch *find(struct call *call, int64_t id)
{
    for (uint32_t i = 0; i < call->watches_count; i++) {
        if (call->watches[i].open && stream_of(call)->wishes[i].id == id) {
            return &call->watches[i];
        }
    }
    return NULL;
}

/* This function and the next two return false if they have ended the call. */
static bool open_watch(struct call *call, const Etcd__WatchCreateRequest *request,
                       struct watch_wish *wish)
{
    struct stream *s = stream_of(call);

    while (!request->watch_id && find(call, s->next_id)) {
        s->next_id++;
    }
    for (size_t i = 0; i < request->n_filters; i++) {
        bool is_no_put = request->filters[i] == ETCD__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;

        *(is_no_put ? &wish->no_puts : &wish->no_deletes) = true;
    }
    wish->token = call_watch_token(call);
    wish->start = request->start_revision < 0 ? 1 : (uint64_t)request->start_revision;
    const struct call_watch *w =
        call_watch(call, watch_open(state_watches(call_state(call)), wish));
    if (!w) {
        return false;
    }
    s->wishes = mem_grow(s->wishes, call->watches_count - 1, &s->capacity, sizeof *s->wishes);
    *wish_of(call, w) =
        (struct wish){request->watch_id ? request->watch_id : s->next_id++, request->prev_kv,
                      request->fragment, request->progress_notify};
    Etcd__WatchResponse *answer = answer_for(call, wish_of(call, w)->id);
    answer->created = true;
    call_send(call, &answer->base);
    return true;
}

static bool create(struct call *call, const Etcd__WatchCreateRequest *request)
{
    ProtobufCBinaryData key = request->key.len ? request->key : etcd_bytes((const uint8_t *)"", 1);
    struct watch_wish wish = {0};
    enum etcd_failure failure = compile_span(key, request->range_end, call->user, &wish.span);

    if (failure) {
        etcd_fail(call, failure);
        return false;
    }
    if (!span_has(&wish.span, key.data, key.len)) {
        cancel(call, NULL, 0, "mvcc: watcher range is empty");
    } else if (request->watch_id && find(call, request->watch_id)) {
        cancel(call, NULL, 0, "mvcc: duplicate watch ID provided on the WatchStream");
    } else {
        return open_watch(call, request, &wish);
    }
    return true;
}

static bool obey(struct call *call, const Etcd__WatchRequest *request)
{
    if (request->request_union_case == ETCD__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST) {
        return create(call, request->create_request);
    }
    if (request->request_union_case == ETCD__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST) {
        send_progress(call, NO_WATCH, 0, call->watches_count);
    } else if (request->request_union_case) {
        struct call_watch *w = find(call, request->cancel_request->watch_id);

        if (w) {
            cancel(call, w, 0, "");
        }
    }
    return true;
}

static void serve(struct call *call);

static void take_request(struct call *call)
{
    if (obey(call, call_request(call))) {
        call_drop_request(call);
        call->sink->hold(call->client);
        call_yield(call, serve);
    }
}

static void serve(struct call *call)
{
    if (call_blocks(call, serve)) {
        return;
    }
    if (call->inputs_count > 0 && !stream_of(call)->fragmented) {
        take_request(call);
    } else if (send_next(call)) {
        call_yield(call, serve);
    } else {
        rest(call, serve);
    }
}

static void done(struct call *call)
{
    mem_free(stream_of(call)->wishes);
}

/* It begins without asking the leader. So a watch after a read misses as little as possible, and
 * works without a quorum. */
void etcd_watch(struct call *call)
{
    struct stream *s = call_own(call, sizeof *s, done);

    s->progress_at = call->calls->now + PROGRESS_MS;
    (call->inputs_count > 0 ? take_request : serve)(call);
}
