#include "core/etcd/watchers.h"

enum { SLOT_BYTES = 1024 }; /* a watch with longer bounds takes more slots */

static int by_id(const struct watcher *a, const struct watcher *b)
{
    return TREE_ORDER(a->id, b->id);
}

static int by_place(const struct watcher *a, const struct watcher *b)
{
    return TREE_ORDER(a->token_offset, b->token_offset);
}

static void watcher_free(struct watcher *w)
{
    watch_close(w->state_watch);
    mem_free(w);
}

TREE_FUNCTIONS(watcher_ids, watcher, by_id, by_id)
TREE_FUNCTIONS(watcher_places, watcher, by_place, by_place)
TREE_CLEAR(watcher_ids, watcher, by_id, watcher_free)

void watchers_init(struct watchers *all, struct stream_slots *slots)
{
    *all = (struct watchers){.limit_slots = slots};
    TAILQ_INIT(&all->starting_in_future);
}

void watchers_done(struct watchers *all)
{
    for (struct watcher *w = NULL; (w = watchers_next(all, w)) != NULL;) {
        stream_slots_release(all->limit_slots, &w->limit_slot);
    }
    watcher_ids_clear(&all->tree_by_id);
}

struct watcher *watchers_find(struct watchers *all, int64_t id)
{
    struct watcher wanted = {.id = id};

    return RB_FIND(watcher_ids, &all->tree_by_id, &wanted);
}

struct watcher *watchers_find_by_offset(struct watchers *all, uint32_t place)
{
    struct watcher wanted = {.token_offset = place};

    return RB_FIND(watcher_places, &all->tree_by_token_offset, &wanted);
}

struct watcher *watchers_next(struct watchers *all, struct watcher *previous)
{
    return previous ? RB_NEXT(watcher_ids, &all->ids, previous)
                    : RB_MIN(watcher_ids, &all->tree_by_id);
}

void watcher_enqueue(struct watcher *w, struct watcher_queue *queue)
{
    if (w->queue) {
        TAILQ_REMOVE(w->queue, w, link);
    }
    w->queue = queue;
    if (queue) {
        TAILQ_INSERT_TAIL(queue, w, link);
    }
}

/* Returns an unused watch id. Ids are not reused, because the client may still send a cancellation
 * for an old one. */
static int64_t allocate_watch_id(struct watchers *all)
{
    while (watchers_find(all, all->next_id)) {
        all->next_id++;
    }
    return all->next_id++;
}

static uint32_t allocate_token_offset(struct watchers *all)
{
    do {
        all->last_token_offset = (all->last_token_offset + 1) % CALL_TOKEN;
    } while (watchers_find_by_offset(all, all->last_token_offset));
    return all->last_token_offset;
}

struct watcher *watchers_open(struct watchers *all, const struct call *call, int64_t id,
                              struct watch_options options, bool is_for_lock)
{
    struct stream_slot slot = call_make_stream_slot(
        call, (uint8_t)(1 + (options.span.key_size + options.span.end_size) / SLOT_BYTES));

    if (!stream_slots_take(all->limit_slots, &slot, is_for_lock)) {
        return NULL;
    }
    uint32_t place = allocate_token_offset(all);
    options.owner_token = call->token + place;
    struct watch *open = watch_open(state_watches(call_state(call)), &options);
    struct watcher *w = mem_alloc(sizeof *w);
    *w = (struct watcher){.state_watch = open,
                          .id = id ? id : allocate_watch_id(all),
                          .token_offset = place,
                          .limit_slot = slot};
    all->count++;
    RB_INSERT(watcher_ids, &all->tree_by_id, w);
    RB_INSERT(watcher_places, &all->tree_by_token_offset, w);
    if (options.start_revision > state_revision(call_state(call)) + 1) {
        w->awaited_revision = options.start_revision - 1;
        TAILQ_INSERT_TAIL(&all->starting_in_future, w, future_start_link);
    }
    return w;
}

void watchers_close(struct watchers *all, struct watcher *w)
{
    if (w->awaited_revision) {
        TAILQ_REMOVE(&all->starting_in_future, w, future_start_link);
    }
    watcher_enqueue(w, NULL);
    all->count--;
    stream_slots_release(all->limit_slots, &w->limit_slot);
    RB_REMOVE(watcher_ids, &all->tree_by_id, w);
    RB_REMOVE(watcher_places, &all->tree_by_token_offset, w);
    watcher_free(w);
}

bool watchers_any_future_start(struct watchers *all, uint64_t revision)
{
    struct watcher *w;

    while ((w = TAILQ_FIRST(&all->starting_in_future)) != NULL && w->awaited_revision <= revision) {
        TAILQ_REMOVE(&all->starting_in_future, w, future_start_link);
        w->awaited_revision = 0;
    }
    return w != NULL;
}
