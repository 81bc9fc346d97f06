/* self.h - this node's place in its cluster, and the leader that it knows. */
#ifndef RAFTD_CORE_NODE_PEERS_SELF_H
#define RAFTD_CORE_NODE_PEERS_SELF_H

#include "core/raft/raft.h"

struct node;

/* Returns this node's entry in the membership (borrowed), or NULL. An entry with our id but another
 * data directory is not ours. */
const struct raft_member *self_member(const struct node *n);
bool self_is_learner(const struct node *n);
bool self_is_removed_in(const struct node *n, const struct raft_membership *m);
/* Returns the known leader, or 0. A leader is known once it has committed an entry of its term, and
 * while its lease is valid (on the leader) or its last message is recent (on a follower). */
raft_id self_known_leader(const struct node *n, mono_ms now);
/* Returns true if a request can be sent to the leader: this node leads, or its link to the leader
 * is up. */
bool self_reaches_leader(const struct node *n, const struct raft_view *view);

#endif
