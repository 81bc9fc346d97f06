/* lock_state.h - `leader`, `is-leader`, `watch`, `wait` and `follow` with --lock: they ask for the
 * state of a lock instead of raftd's leader. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_LOCK_STATE_H
#define RAFTD_RAFTCTL_CLUSTER_LOCK_STATE_H

#include "client/command.h"
#include "client/state_text.h"

fill_fn fill_lock_state; /* does nothing without --lock */

/* Checks the name of --lock, if it is given. 0, or a negative code and the error. */
int lock_state_check(const struct invocation *inv, struct ctl_error *e);
/* Opens the stream of the lock on ctl->client, or that of the leader if `lock` is NULL. If
 * `is_sidecar` is false, raftd serves it even at its limit for sidecars. */
int lock_state_watch(struct ctl *ctl, const char *lock, bool is_sidecar, uint64_t *id,
                     struct ctl_error *e);

bool lock_state_is_held(const json_t *answer); /* by a holder that is not stopping or evicted */
void lock_state_put(const json_t *answer, struct buf *out); /* as words, without a line end */
/* 0 if the lock has a holder; otherwise a negative code and the error. */
int lock_state_judge(const json_t *answer, struct ctl_error *e);

#endif
