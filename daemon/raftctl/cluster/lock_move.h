/* lock_move.h - moves a lock to another holder. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_LOCK_MOVE_H
#define RAFTD_RAFTCTL_CLUSTER_LOCK_MOVE_H

#include "client/command.h"

/* Asks the holder of the lock in --lock to step down, and waits until the next holder's program is
 * ready, unless --no-wait is given. Appends the move to `answer` as JSON. Returns 0, or the code of
 * `e`. */
int move_lock(struct ctl *ctl, const struct invocation *inv, struct admin_request *req,
              struct buf *answer, struct ctl_error *e);
render_fn render_lock_move;

/* Prints a warning and returns true if the last holder of the lock on this member needed SIGKILL to
 * stop. Call it after that holder has released the lock. */
bool warn_if_holder_was_killed(struct ctl *ctl, const struct invocation *inv, struct blob *name,
                               uint64_t member);

#endif
