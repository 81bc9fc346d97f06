/* copies.h - tells a copy of a member's data directory from a member that has moved. copies.c
 * explains the rules, and its other functions are in node.h. */
#ifndef RAFTD_CORE_NODE_PEERS_COPIES_H
#define RAFTD_CORE_NODE_PEERS_COPIES_H

#include "core/node/peers/address.h"

struct original { /* the last process of a member that our link has reached */
    raft_id id;
    struct uuid store;
    uint64_t incarnation, process;
    uint32_t said; /* CRC32C of the address in its hello */
};

struct copies {
    struct original rows[NODE_ADDRESSES_MAX];
    uint32_t count;
    raft_index refused_at;   /* our membership when we were refused as a copy; 0: we were not */
    mono_ms confirmed_until; /* a member has just reached this process at the member's address */
    uint64_t edits;
};

void copies_link_up(struct node *n, const struct peer_hello *hello);
/* Do the messages of this node count only when our link has reached its process? */
bool copies_awaits_link(const struct node *n, raft_id id);

bool copies_is_copy(const struct node *n);       /* this node itself */
void copies_refused(struct node *n);             /* a member has refused this node as a copy */
void copies_heard(struct node *n, raft_id from); /* a member has sent a message */

#endif
