/* trust.h - decides whose messages count. A peer is not trusted just because its own hello calls it
 * a member. */
#ifndef RAFTD_CORE_NODE_PEERS_TRUST_H
#define RAFTD_CORE_NODE_PEERS_TRUST_H

#include "core/node/types.h"

struct node;

/* Returns true if this node acts on the messages of this peer. */
bool trust_accepts_peer(const struct node *n, raft_id id);
/* Returns true if this node believes what the peer remembers of our promises. */
bool trust_accepts_promise_report(const struct node *n, raft_id id);
/* Returns a removed node that this one ignores while it has no leader, or 0. Only with TLS. */
raft_id trust_find_ignored_peer(const struct node *n);

#endif
