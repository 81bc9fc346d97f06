/* roles.h - what the problem scan and the commands need of the rule for the roles
 * (changes/spares.h). These functions work on any member, because they use the leader's report.
 *
 * Pure. Threads: that of the node. */
#ifndef RAFTD_CORE_NODE_ROLES_H
#define RAFTD_CORE_NODE_ROLES_H

#include "core/node/node.h"

/* Returns true if the member, as a voter, counts towards the failures that the cluster tolerates:
 * it answers, has caught up, has a working disk with space, and has no TLS fault. */
bool node_member_counts(const struct node *n, const struct node_member_health *m);
/* Sets whether the present maintenance has lasted too long to excuse its member. The problem scan
 * measures that, so that the warnings and the leader use the same time. */
void node_set_maintenance_overdue(struct node *n, bool is_overdue);
/* Returns true if the rule would demote this voter when no learner can take its vote. */
bool node_would_demote(const struct node *n, const struct node_health *health,
                       const struct node_member_health *voter);
/* Returns true if the rule would give this member its vote back after a demotion. */
bool node_would_undo_demotion(const struct node *n, raft_id id);

#endif
