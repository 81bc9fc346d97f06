/* window.h - the recent results of each origin, so that a repeated request is applied once (thesis
 * 6.3).
 *
 * An origin is a node id. Its window has the results of one incarnation from the floor on, and
 * never spans more than STATE_WINDOW_MAX sequence numbers. A request is handled as follows:
 * - A higher incarnation empties the window, because the earlier process has ended.
 * - A lower incarnation is not applied.
 * - A seq below the floor is not applied, because it may have been applied before.
 * - A seq in the window gets its first result again, and changes nothing.
 * - A seq of 0, or STATE_WINDOW_MAX or more above its own floor, is refused.
 *
 * The floor moves only with a request that is applied, so it can be rebuilt from one row per
 * request (rows.h). Only for this directory.
 *
 * Threads: one set, one thread. Ownership: results are copied in and out. */
#ifndef RAFTD_CORE_STATE_WINDOW_H
#define RAFTD_CORE_STATE_WINDOW_H

#include "core/state/state.h"

struct request_window;

struct request_window_set {
    struct request_window **windows; /* in ascending order of node ids */
    uint32_t count, capacity;
    uint64_t digest; /* sum of the hashes of windows and results, so their order does not matter */
};

void window_set_init(struct request_window_set *set);
void window_set_done(struct request_window_set *set);

enum request_dedup_result {
    WINDOW_NEW,      /* apply it, then window_add_result() */
    WINDOW_REPEATED, /* `first` is the earlier result, with `is_duplicate` set */
    WINDOW_DROPPED,  /* answer -RD_EUNKNOWN_OUTCOME */
    WINDOW_INVALID,  /* answer -RD_EINVALID */
};

/* Returns whether a request is new, repeated, too old or invalid, and changes nothing. `*first` is
 * set only for WINDOW_REPEATED. */
enum request_dedup_result window_classify_request(const struct request_window_set *set,
                                                  const struct request_id *id,
                                                  struct state_result *first);

/* Remembers the result of a request that window_classify_request() called NEW (asserted). Forgets
 * results below the new floor, and returns that floor. */
uint64_t window_add_result(struct request_window_set *set, const struct request_id *id,
                           const struct state_result *result);

/* Forgets all remembered results of a node. Returns false if the node had no window. */
bool window_forget_node(struct request_window_set *set, uint32_t node);

/* Restores a remembered result, in any order. `id->floor` is what window_add_result() returned for
 * it. Outdated results (below the floor, or of an earlier incarnation) are ignored. -RD_ECORRUPT:
 * not valid, or restored twice. */
int window_restore_result(struct request_window_set *set, const struct request_id *id,
                          const struct state_result *result);

#endif
