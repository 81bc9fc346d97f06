/* window.h - the recent results of each origin, so that a repeated request is applied once
 * (thesis 6.3).
 *
 * An origin is a node id. Its window has the results of one incarnation from the floor on, and
 * never spans more than STATE_WINDOW_MAX sequence numbers:
 *
 *   request                   what happens
 *   a higher incarnation      the window is emptied: the earlier process has ended
 *   a lower incarnation       not applied
 *   seq below the floor       not applied, because it may have been applied before
 *   seq in the window         gets its first result again, and changes nothing
 *   seq 0, or STATE_WINDOW_MAX or more above its own floor    refused
 *
 * The floor moves only with a request that is applied, so it can be rebuilt from one row per
 * request (rows.h). Only for this room.
 *
 * Threads: one set, one thread. Ownership: results are copied in and out. */
#ifndef RAFTD_CORE_STATE_WINDOW_H
#define RAFTD_CORE_STATE_WINDOW_H

#include "core/state/state.h"

struct window;

struct window_set {
    struct window **windows; /* in ascending order of node ids */
    uint32_t count, capacity;
    uint64_t digest; /* sum of the hashes of windows and results, so their order does not matter */
};

void window_set_init(struct window_set *set);
void window_set_done(struct window_set *set);

enum window_verdict {
    WINDOW_NEW,      /* apply it, then window_add() */
    WINDOW_REPEATED, /* `first` is the earlier result, with `repeated` set */
    WINDOW_DROPPED,  /* answer -RD_EUNKNOWN_OUTCOME */
    WINDOW_INVALID,  /* answer -RD_EINVALID */
};

/* What to do with a request. Changes nothing. `first` is only set for REPEATED. */
enum window_verdict window_check(const struct window_set *set, const struct request_id *id,
                                 struct state_result *first);

/* Remembers the result of a request that window_check() called NEW (asserted). Forgets results
 * below the new floor, and returns that floor. */
uint64_t window_add(struct window_set *set, const struct request_id *id,
                    const struct state_result *result);

/* Forgets an origin. False: it was unknown. */
bool window_forget(struct window_set *set, uint32_t node);

/* Restores a remembered result, in any order. `id->floor` is what window_add() returned for it.
 * Outdated results (below the floor, or of an earlier incarnation) are ignored. -RD_ECORRUPT:
 * not valid, or restored twice. */
int window_restore(struct window_set *set, const struct request_id *id,
                   const struct state_result *result);

#endif
