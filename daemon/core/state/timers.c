#include "core/state/timers.h"

#include "base/mem.h"

static int compare_by_id(const struct timer *a, const struct timer *b)
{
    return TREE_ORDER(a->id, b->id);
}

static int compare_by_time(const struct timer *a, const struct timer *b)
{
    return a->expires_at == b->expires_at ? compare_by_id(a, b)
                                          : TREE_ORDER(a->expires_at, b->expires_at);
}

TREE_FUNCTIONS(timer_ids, timer, id_link, compare_by_id)
TREE_FUNCTIONS(timer_times, timer, time_link, compare_by_time)
TREE_CLEAR(timer_ids, timer, id_link, mem_free)

static struct timer *find_timer(struct timer_ids ids, uint64_t id)
{
    struct timer wanted = {.id = id};

    return RB_FIND(timer_ids, &ids, &wanted);
}

const struct timer *timers_find(const struct timers *t, uint64_t id)
{
    return find_timer(t->tree_by_id, id);
}

const struct timer *timers_earliest(const struct timers *t)
{
    struct timer_times times = t->tree_by_time; /* the search changes nothing, but takes no const */

    return RB_MIN(timer_times, &times);
}

void timers_set(struct timers *t, uint64_t id, mono_ms at)
{
    struct timer *timer = find_timer(t->tree_by_id, id);

    if (timer) {
        RB_REMOVE(timer_times, &t->tree_by_time, timer);
    } else {
        timer = mem_dup(&(struct timer){.id = id}, sizeof *timer);
        RB_INSERT(timer_ids, &t->tree_by_id, timer);
    }
    timer->expires_at = at;
    RB_INSERT(timer_times, &t->tree_by_time, timer);
}

void timers_remove(struct timers *t, uint64_t id)
{
    struct timer *timer = find_timer(t->tree_by_id, id);

    if (timer) {
        RB_REMOVE(timer_times, &t->tree_by_time, timer);
        RB_REMOVE(timer_ids, &t->tree_by_id, timer);
        mem_free(timer);
    }
}

void timers_clear(struct timers *t)
{
    timer_ids_clear(&t->tree_by_id);
    RB_INIT(&t->tree_by_time);
}
