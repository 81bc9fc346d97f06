/* targets.h - the nodes to which this one keeps a link. */
#ifndef RAFTD_CORE_NODE_TARGETS_H
#define RAFTD_CORE_NODE_TARGETS_H

#include "core/raft/types.h"

struct node;

/* Returns true if the list of link targets may have changed. Links that are no longer in the list
 * then count as down. */
bool targets_update(struct node *n);
/* Returns true if the node `id` is a link target at this address. */
bool targets_include(const struct node *n, raft_id id, const char *address);

#endif
