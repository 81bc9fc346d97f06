/* targets.h - the nodes to which this one keeps a link. */
#ifndef RAFTD_CORE_NODE_TARGETS_H
#define RAFTD_CORE_NODE_TARGETS_H

#include "core/raft/types.h"

struct node;

/* Has the list changed? Then links that are no longer in it count as down. */
bool targets_review(struct node *n);
/* Is this node in the list, with this address? */
bool targets_include(const struct node *n, raft_id id, const char *address);

#endif
