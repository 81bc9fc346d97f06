/* trust.h - whose word counts: not that of a peer which only its own hello makes a member. */
#ifndef RAFTD_CORE_NODE_PEERS_TRUST_H
#define RAFTD_CORE_NODE_PEERS_TRUST_H

#include "core/node/types.h"

struct node;

/* Do the messages of this peer count? */
bool trust_peer(const struct node *n, raft_id id);
/* Does its memory of our promises count? */
bool trust_memory(const struct node *n, raft_id id);
/* Returns a removed node that this one ignores while it has no leader, or 0. Only with TLS. */
raft_id trust_ignored_peer(const struct node *n);

#endif
