/* follow.h - the command `follow`: runs hooks when the leader or this node's state changes, or the
 * holder of a lock. Threads: one. */
#ifndef RAFTD_RAFTCTL_FOLLOW_FOLLOW_H
#define RAFTD_RAFTCTL_FOLLOW_FOLLOW_H

#include "client/command.h"

run_fn follow_run;

/* Returns true if two states differ in a field that hooks get, or if `reported`, the state that the
 * hooks got last, is NULL. Times and reasons, which change all the time, are not compared. */
bool follow_states_differ(const json_t *reported, const json_t *state);

/* Returns the state that hooks get while raftd does not answer. `last` is the previous state, or
 * NULL. The caller owns the result. */
json_t *follow_unreachable_state(const json_t *last, const char *reason);

#endif
