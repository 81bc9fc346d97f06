/* The call watch. Events are read from the history only while the client has room for them. Two
 * revisions never share a message, because LavinMQ reads only the first event. */
#include "api/compile.h"
#include "api/methods.h"

enum { PROGRESS_MS = 600000, FRAGMENT_BYTES = 1 << 20, NO_WATCH = -1 };

static Etcd__WatchResponse *answer_for(struct call *call, int64_t id)
{
    Etcd__WatchResponse *answer = call_message(call, &etcd__watch_response__descriptor);

    answer->header = call_header_now(call);
    answer->watch_id = id;
    return answer;
}

static void cancel(struct call *call, struct call_watch *w, uint64_t oldest, const char *why)
{
    Etcd__WatchResponse *answer = answer_for(call, w->id);

    answer->created = !w->open;
    answer->canceled = true;
    answer->compact_revision = (int64_t)oldest;
    answer->cancel_reason = pool_text(&call->calls->scratch, why);
    call_send(call, &answer->base);
    watch_close(w->open);
    *w = (struct call_watch){0};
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
    Etcd__Event *event = call_message(call, &etcd__event__descriptor);

    event->type = from->deleted ? ETCD__EVENT__EVENT_TYPE__DELETE : ETCD__EVENT__EVENT_TYPE__PUT;
    event->kv = call_kv(call, from->kv);
    event->prev_kv =
        w->wish->prev_kv && from->previous.version ? call_kv(call, from->previous) : NULL;
    batch->revision = from->kv.mod_revision;
    batch->size += protobuf_c_message_get_packed_size(&event->base);
    batch->events = mem_grow(batch->events, batch->count, &batch->capacity, sizeof(void *));
    batch->events[batch->count++] = event;
}

/* After the first event it examines one change at a time, so that it stops at the revision's end. */
static enum watch_found gather(struct call *call, struct call_watch *w, struct batch *batch)
{
    size_t size_max = w->wish->fragment ? FRAGMENT_BYTES : API_ANSWER_MAX;
    enum watch_found found;
    struct watch_event event;

    do {
        uint64_t budget = batch->revision ? 1 : API_STEP_CHANGES;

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
    struct batch batch = {.revision = w->fragmented};
    enum watch_found found = gather(call, w, &batch);

    w->is_ready = found != WATCH_IDLE;
    if (found == WATCH_CANCELLED) {
        call->calls->stats.watches_cancelled++;
        cancel(call, w, state_history(call_state(call)).oldest, "");
    } else if (batch.size > API_ANSWER_MAX) {
        cancel(call, w, 0, "raftd: the events of one revision are above 8 MiB; set \"fragment\"");
    } else if (batch.revision) {
        Etcd__WatchResponse *answer = answer_for(call, w->id);

        answer->header->revision = (int64_t)batch.revision;
        answer->n_events = batch.count;
        answer->events = (void *)batch.events;
        answer->fragment = watch_revision(w->open) < batch.revision;
        w->fragmented = answer->fragment ? batch.revision : 0;
        call_send(call, &answer->base);
    }
    pool_done(&call->calls->scratch);
}

/* The watches of a stream take turns, but the fragments of a revision stay together. */
static bool send_next(struct call *call)
{
    for (uint32_t i = 0; i < call->watches_count; i++, call->watches_turn++) {
        struct call_watch *w = &call->watches[call->watches_turn % call->watches_count];

        if (w->is_ready) {
            send_revision(call, w);
            call->watches_turn += !w->fragmented;
            return true;
        }
    }
    return false;
}

/* Without a watch the stream ends: Patroni would wait for events for ever. */
static void rest(struct call *call, call_step *next)
{
    bool is_due = call->calls->now >= call->deadline, has_watch = false;

    for (uint32_t i = 0; i < call->watches_count; i++) {
        const struct call_watch *w = &call->watches[i];

        has_watch = has_watch || w->open;
        if (is_due && w->open && w->wish->progress_notify) {
            send_progress(call, w->id, i, i + 1);
        }
    }
    call->deadline = is_due ? call->calls->now + PROGRESS_MS : call->deadline;
    if (has_watch) {
        call_sleep(call, call->deadline - call->calls->now, next);
    } else {
        call_end(call, API_OK);
    }
}

/* ---- Requests ---- */

static struct call_watch *find(struct call *call, int64_t id)
{
    for (uint32_t i = 0; i < call->watches_count; i++) {
        if (call->watches[i].open && call->watches[i].id == id) {
            return &call->watches[i];
        }
    }
    return NULL;
}

static enum api_failure open_watch(struct call *call, const Etcd__WatchCreateRequest *request,
                                   struct watch_wish *wish)
{
    while (!request->watch_id && find(call, call->next_watch_id)) {
        call->next_watch_id++;
    }
    for (size_t i = 0; i < request->n_filters; i++) {
        bool is_no_put = request->filters[i] == ETCD__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;

        *(is_no_put ? &wish->no_puts : &wish->no_deletes) = true;
    }
    wish->token = call->token + call->watches_count;
    wish->start = request->start_revision < 0 ? 1 : (uint64_t)request->start_revision;
    struct call_watch *w = call_add_watch(call);
    w->open = watch_open(state_watches(call_state(call)), wish);
    if (!w->open) {
        return API_TOO_MANY;
    }
    w->wish = request;
    w->id = request->watch_id ? request->watch_id : call->next_watch_id++;
    Etcd__WatchResponse *answer = answer_for(call, w->id);
    answer->created = true;
    call_send(call, &answer->base);
    return API_OK;
}

static enum api_failure create(struct call *call, const Etcd__WatchCreateRequest *request)
{
    ProtobufCBinaryData key = request->key.len ? request->key : call_bytes((const uint8_t *)"", 1);
    struct watch_wish wish = {0};
    enum api_failure failure = compile_span(key, request->range_end, call->user, &wish.span);

    if (failure) {
        return failure;
    }
    if (!span_has(&wish.span, key.data, key.len)) {
        cancel(call, &(struct call_watch){.id = NO_WATCH}, 0, "mvcc: watcher range is empty");
    } else if (request->watch_id && find(call, request->watch_id)) {
        cancel(call, &(struct call_watch){.id = NO_WATCH}, 0,
               "mvcc: duplicate watch ID provided on the WatchStream");
    } else {
        failure = open_watch(call, request, &wish);
    }
    return failure;
}

static enum api_failure obey(struct call *call, const Etcd__WatchRequest *request)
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
    return API_OK;
}

static void serve(struct call *call)
{
    if (call_blocks(call, serve)) {
        return;
    }
    if (send_next(call)) {
        call_yield(call, serve);
    } else {
        rest(call, serve);
    }
}

/* It begins without asking the leader. So a watch after a read misses as little as possible, and
 * works without a quorum. */
void api_watch(struct call *call)
{
    enum api_failure failure = obey(call, call_request(call));

    if (failure) {
        call_end(call, failure);
        return;
    }
    call_step *next = ++call->at < call->requests.count ? api_watch : serve;
    call->sink->hold(call->client);
    call->deadline = call->calls->now + PROGRESS_MS;
    if (!call_blocks(call, next)) {
        call_yield(call, next);
    }
}
