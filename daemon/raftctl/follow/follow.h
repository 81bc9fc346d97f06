/* follow.h - the command `follow`: runs hooks when the leader or this node's state changes, or the
 * holder of a lock. Threads: one. */
#ifndef RAFTD_RAFTCTL_FOLLOW_FOLLOW_H
#define RAFTD_RAFTCTL_FOLLOW_FOLLOW_H

#include "client/command.h"

run_fn follow_run;

/* Do the fields that hooks get differ between two states? Times and reasons, which change all the
 * time, are not compared. `told` may be NULL: then they do. */
bool follow_differs(const json_t *told, const json_t *state);

/* The state that hooks get while raftd does not answer. `last` is the state before, or NULL. Owned
 * by the caller. */
json_t *follow_unreachable(const json_t *last, const char *reason);

#endif
