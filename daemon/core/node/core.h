/* core.h - the only way to step the consensus core.
 *
 * A step sends the core's messages. Its other effects stay in n->fx until node.c passes them on,
 * so the calling file need not know them all. */
#ifndef RAFTD_CORE_NODE_CORE_H
#define RAFTD_CORE_NODE_CORE_H

#include "core/raft/raft.h"

struct node;

void core_step(struct node *n, const struct raft_event *event);
/* Does this node lead, with no change of the membership or of the leader under way? */
bool core_may_change(const struct node *n);

#endif
