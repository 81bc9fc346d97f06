/* step_down.h - what step_down.c shares with the other commands that move a lock. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_STEP_DOWN_H
#define RAFTD_RAFTCTL_CLUSTER_STEP_DOWN_H

#include "client/command.h"

/* Prints a warning and returns true if the last holder of the lock on this member needed SIGKILL to
 * stop. Call it after that holder has released the lock. */
bool move_warn_if_killed(struct ctl *ctl, const struct invocation *inv, struct blob *name,
                         uint64_t member);

#endif
