/* timers.h - one timer for each key lease, found by id and by time. Each call takes O(log n). */
#ifndef RAFTD_CORE_STATE_TIMERS_H
#define RAFTD_CORE_STATE_TIMERS_H

#include "base/mono.h"
#include "core/state/tree.h"

struct timer {
    RB_ENTRY(timer) id_link, time_link;
    uint64_t id;
    mono_ms expires_at;
};

RB_HEAD(timer_ids, timer);
RB_HEAD(timer_times, timer);

struct timers { /* all zeros: empty */
    struct timer_ids tree_by_id;
    struct timer_times tree_by_time;
};

/* These two functions return the timer with this id, and the timer that expires first, or NULL if
 * there is none. The result is valid until the next change. */
const struct timer *timers_find(const struct timers *t, uint64_t id);
const struct timer *timers_earliest(const struct timers *t);
void timers_set(struct timers *t, uint64_t id, mono_ms at);
void timers_remove(struct timers *t, uint64_t id); /* does nothing for an unknown id */
void timers_clear(struct timers *t);

#endif
