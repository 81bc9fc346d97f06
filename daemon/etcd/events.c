#include "etcd/watchers.h"

enum { MESSAGE_BYTES = 1 << 20, KV_BYTES = 64 }; /* the second: at most, without key and value */

struct batch {
    struct buf *events; /* of struct watch_event */
    size_t count, size;
    size_t earlier; /* the number of events before the last revision */
    struct events_sent last;
};

Etcd__WatchResponse *events_message(struct call *call, int64_t id, uint64_t revision)
{
    Etcd__WatchResponse *answer = etcd_message(call, &etcd__watch_response__descriptor);

    answer->header = etcd_header(call, revision);
    answer->watch_id = id;
    return answer;
}

/* ---- Reading ---- */

static size_t size_of(const struct state_kv *kv)
{
    return (size_t)KV_BYTES + kv->key_size + kv->value_size;
}

static void add(struct batch *b, const struct watcher *w, struct watch_event *event)
{
    event->previous.version = w->prev_kv ? event->previous.version : 0;
    buf_put(b->events, event, sizeof *event);
    b->earlier = event->kv.mod_revision == b->last.revision ? b->earlier : b->count;
    b->count++;
    b->size += size_of(&event->kv) + (event->previous.version ? size_of(&event->previous) : 0);
    b->last.revision = event->kv.mod_revision;
    watch_skip(w->open, b->last.revision);
    b->last.is_fragment = watch_revision(w->open) < b->last.revision;
}

/* In JSON two revisions never share a message, because LavinMQ reads only the first event. */
static bool is_complete(const struct call *call, const struct watcher *w, const struct batch *b)
{
    bool is_full = b->size > MESSAGE_BYTES;

    return b->last.is_fragment ? is_full && w->fragment : is_full || (b->count && !call->is_duplex);
}

/* Below a ceiling it examines one change at a time, because an event cannot be put back. */
static void gather(const struct call *call, const struct watcher *w, uint64_t ceiling,
                   struct batch *b)
{
    uint64_t left = CALL_STEP_CHANGES;
    struct watch_event event;

    do {
        uint64_t given = ceiling == UINT64_MAX && left ? left : 1, budget = given;

        b->last.found = watch_read(w->open, &budget, &event);
        left -= left ? given - budget : 0;
        if (b->last.found == WATCH_EVENT) {
            add(b, w, &event);
        } else if (b->last.found != WATCH_LATER) {
            return;
        }
    } while (!is_complete(call, w, b) &&
             (b->last.is_fragment || (left && watch_revision(w->open) < ceiling)));
}

/* ---- Sending ---- */

static Etcd__Event *event_of(struct call *call, const struct watch_event *from)
{
    Etcd__Event *event = etcd_message(call, &etcd__event__descriptor);

    event->type = from->deleted ? ETCD__EVENT__EVENT_TYPE__DELETE : ETCD__EVENT__EVENT_TYPE__PUT;
    event->kv = etcd_kv(call, from->kv);
    event->prev_kv = from->previous.version ? etcd_kv(call, from->previous) : NULL;
    return event;
}

/* The header has the revision of the last event, because some clients resume after that of the
 * header. */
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

/* The revision that makes a message too large gets its own. */
struct events_sent events_send(struct call *call, const struct watcher *w, uint64_t ceiling)
{
    struct batch b = {.events = call_text(call)};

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
