/* core.h - the only way to step the consensus core.
 *
 * A step sends the core's messages. Its other effects stay in n->fx until node.c passes them on, so
 * the caller need not handle them. */
#ifndef RAFTD_CORE_NODE_CORE_H
#define RAFTD_CORE_NODE_CORE_H

#include "core/raft/raft.h"

struct node;

void core_step(struct node *n, const struct raft_event *event);
/* Returns true if this node leads, has committed in its term, and has no membership change or
 * handover under way. */
bool core_may_change_members(const struct node *n);

#endif
