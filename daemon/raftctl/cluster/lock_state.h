/* lock_state.h - `leader`, `is-leader`, `watch`, `wait` and `follow` with --lock: they ask for the
 * state of a lock instead of raftd's leader. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_LOCK_STATE_H
#define RAFTD_RAFTCTL_CLUSTER_LOCK_STATE_H

#include "client/command.h"
#include "client/state_text.h"

fill_fn fill_lock_state; /* turns the request into `lock-state` if --lock is given */

/* Validates the lock name of --lock, if that option is given. Returns 0, or a negative code with
 * `e` filled in. */
int lock_state_check_name(const struct invocation *inv, struct ctl_error *e);
/* Subscribes on ctl->client to the state changes of `lock`, or of the leader if `lock` is NULL.
 * `*id` gets the request's id. If `is_sidecar` is false, raftd serves the stream even when it has
 * reached its limit of sidecars. */
int subscribe_to_lock_or_leader(struct ctl *ctl, const char *lock, bool is_sidecar, uint64_t *id,
                                struct ctl_error *e);

/* true if the lock has a holder that is not stopping or evicted */
bool lock_state_is_held(const json_t *answer);
/* appends the state as text, without a newline */
void lock_state_put_text(const json_t *answer, struct buf *out);
/* Returns 0 if the answer shows a holder of the lock, and otherwise a negative code with `e` filled
 * in. */
int lock_state_require_holder(const json_t *answer, struct ctl_error *e);

#endif
