/* spares.h - lets a learner take the vote of a dead voter, if [cluster] replace_voter_after is set.
 *
 * One entry demotes the voter and sets `auto_promote` on the learner, so any later leader finishes
 * the swap. node.h has the choice of the learner, which the list of problems also shows.
 * docs/design/membership.md has the reasons. */
#ifndef RAFTD_CORE_NODE_CHANGES_SPARES_H
#define RAFTD_CORE_NODE_CHANGES_SPARES_H

#include "core/node/types.h"

struct node;

struct spares {
    uint64_t replace_after_ms; /* the setting; 0: off */
    mono_ms next_check_at; /* a swap that is not possible yet is considered again at this time */
    /* the trial entry of the swap that is due, as in struct raft_change; 0 if there is none */
    raft_index trial_entry_index;
};

void spares_turn(struct node *n);
/* Reports a swap of a voter for a learner in this turn's output, if the membership `m`, which was
 * just applied, begins one. */
void spares_report_applied_swap(struct node *n, const struct raft_membership *m);

#endif
