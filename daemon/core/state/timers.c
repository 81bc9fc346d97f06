#include "core/state/timers.h"

#include "base/mem.h"

static int by_id(const struct timer *a, const struct timer *b)
{
    return TREE_ORDER(a->id, b->id);
}

static int by_time(const struct timer *a, const struct timer *b)
{
    return a->at == b->at ? by_id(a, b) : TREE_ORDER(a->at, b->at);
}

/* cppcheck-suppress unknownMacro */
TREE_FUNCTIONS(timer_ids, timer, id_link, by_id)
TREE_FUNCTIONS(timer_times, timer, time_link, by_time)
TREE_CLEAR(timer_ids, timer, id_link, mem_free)

static struct timer *find(struct timer_ids ids, uint64_t id)
{
    struct timer wanted = {.id = id};

    return RB_FIND(timer_ids, &ids, &wanted);
}

const struct timer *timers_find(const struct timers *t, uint64_t id)
{
    return find(t->ids, id);
}

const struct timer *timers_first(const struct timers *t)
{
    struct timer_times times = t->times; /* the search changes nothing, but takes no const */

    return RB_MIN(timer_times, &times);
}

void timers_set(struct timers *t, uint64_t id, mono_ms at)
{
    struct timer *timer = find(t->ids, id);

    if (timer) {
        RB_REMOVE(timer_times, &t->times, timer);
    } else {
        timer = mem_dup(&(struct timer){.id = id}, sizeof *timer);
        RB_INSERT(timer_ids, &t->ids, timer);
    }
    timer->at = at;
    RB_INSERT(timer_times, &t->times, timer);
}

void timers_remove(struct timers *t, uint64_t id)
{
    struct timer *timer = find(t->ids, id);

    if (timer) {
        RB_REMOVE(timer_times, &t->times, timer);
        RB_REMOVE(timer_ids, &t->ids, timer);
        mem_free(timer);
    }
}

void timers_clear(struct timers *t)
{
    timer_ids_clear(&t->ids);
    RB_INIT(&t->times);
}
