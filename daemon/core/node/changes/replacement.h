/* replacement.h - the rules for an addition that replaces a member. The new member gets the role of
 * the old one. It may be a new node, or a learner. */
#ifndef RAFTD_CORE_NODE_CHANGES_REPLACEMENT_H
#define RAFTD_CORE_NODE_CHANGES_REPLACEMENT_H

#include "core/node/types.h"

struct node;

/* Returns 0, or -RD_ENOT_FOUND and the reason if there is no member to replace. */
int replacement_check_old_member(const struct node *n, const struct peer_change *c,
                                 char why[PEER_WHY_SIZE]);

/* Returns true if the new member is to stay a learner. A vote that it has or awaits is not taken
 * away, because the old member may have passed it on already. */
bool replacement_stays_learner(const struct node *n, const struct peer_change *c);

/* On the leader, sets `out` to the change that gives the old member's vote to an existing learner.
 * Returns false if it is not known yet whether the old member answers. */
bool replacement_plan_vote_move(const struct node *n, const struct peer_change *c,
                                struct raft_change *out);

/* Writes into `why` what to do when a replacement fails because the cluster has its maximum of
 * voters or members. */
void replacement_explain_limit(const struct node *n, const struct peer_change *c,
                               char why[PEER_WHY_SIZE]);

#endif
