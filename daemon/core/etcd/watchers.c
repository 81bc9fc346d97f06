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
    watch_close(w->open);
    mem_free(w);
}

/* cppcheck-suppress unknownMacro */
TREE_FUNCTIONS(watcher_ids, watcher, by_id, by_id)
TREE_FUNCTIONS(watcher_places, watcher, by_place, by_place)
TREE_CLEAR(watcher_ids, watcher, by_id, watcher_free)

void watchers_init(struct watchers *all, struct stream_slots *slots)
{
    *all = (struct watchers){.slots = slots};
    TAILQ_INIT(&all->early);
}

void watchers_done(struct watchers *all)
{
    for (struct watcher *w = NULL; (w = watchers_each(all, w)) != NULL;) {
        stream_slots_release(all->slots, &w->slot);
    }
    watcher_ids_clear(&all->ids);
}

struct watcher *watchers_find(struct watchers *all, int64_t id)
{
    struct watcher wanted = {.id = id};

    return RB_FIND(watcher_ids, &all->ids, &wanted);
}

struct watcher *watchers_at(struct watchers *all, uint32_t place)
{
    struct watcher wanted = {.token_offset = place};

    return RB_FIND(watcher_places, &all->places, &wanted);
}

struct watcher *watchers_each(struct watchers *all, struct watcher *previous)
{
    return previous ? RB_NEXT(watcher_ids, &all->ids, previous) : RB_MIN(watcher_ids, &all->ids);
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
static int64_t free_id(struct watchers *all)
{
    while (watchers_find(all, all->next_id)) {
        all->next_id++;
    }
    return all->next_id++;
}

static uint32_t free_place(struct watchers *all)
{
    do {
        all->next_place = (all->next_place + 1) % CALL_TOKEN;
    } while (watchers_at(all, all->next_place));
    return all->next_place;
}

struct watcher *watchers_open(struct watchers *all, const struct call *call, int64_t id,
                              struct watch_options options, bool is_for_lock)
{
    struct stream_slot slot = call_stream_slot(
        call, (uint8_t)(1 + (options.span.key_size + options.span.end_size) / SLOT_BYTES));

    if (!stream_slots_take(all->slots, &slot, is_for_lock)) {
        return NULL;
    }
    uint32_t place = free_place(all);
    options.token = call->token + place;
    struct watch *open = watch_open(state_watches(call_state(call)), &options);
    struct watcher *w = mem_alloc(sizeof *w);
    *w = (struct watcher){
        .open = open, .id = id ? id : free_id(all), .token_offset = place, .slot = slot};
    all->count++;
    RB_INSERT(watcher_ids, &all->ids, w);
    RB_INSERT(watcher_places, &all->places, w);
    if (options.start > state_revision(call_state(call)) + 1) {
        w->waits_for = options.start - 1;
        TAILQ_INSERT_TAIL(&all->early, w, early_link);
    }
    return w;
}

void watchers_close(struct watchers *all, struct watcher *w)
{
    if (w->waits_for) {
        TAILQ_REMOVE(&all->early, w, early_link);
    }
    watcher_enqueue(w, NULL);
    all->count--;
    stream_slots_release(all->slots, &w->slot);
    RB_REMOVE(watcher_ids, &all->ids, w);
    RB_REMOVE(watcher_places, &all->places, w);
    watcher_free(w);
}

bool watchers_start_in_future(struct watchers *all, uint64_t revision)
{
    struct watcher *w;

    while ((w = TAILQ_FIRST(&all->early)) != NULL && w->waits_for <= revision) {
        TAILQ_REMOVE(&all->early, w, early_link);
        w->waits_for = 0;
    }
    return w != NULL;
}
