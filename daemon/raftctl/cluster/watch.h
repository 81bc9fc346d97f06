/* watch.h - the commands that use raftd's stream of changes: `watch` and `wait`. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_WATCH_H
#define RAFTD_RAFTCTL_CLUSTER_WATCH_H

#include "client/command.h"

run_fn watch_run, wait_run;

/* The condition of `wait`, in the order of the choices of --for. */
enum wait_condition { WAIT_HAS_LEADER, WAIT_LEADER, WAIT_VOTER, WAIT_CAUGHT_UP };

/* Returns true if `change`, a state from raftd's watch stream, meets the condition. Always false
 * for WAIT_CAUGHT_UP. */
bool wait_condition_is_met(enum wait_condition what, const json_t *change);

/* Returns the highest log index that this node knows to be committed in the cluster, or 0 if that
 * is not known yet. Uses the leader's view if the answer to `status` has it. */
uint64_t wait_catch_up_index(const json_t *status);

#endif
