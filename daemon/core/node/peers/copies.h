/* copies.h - distinguishes a copy of a member's data directory from a member that has moved.
 * copies.c explains the rules, and its other functions are declared in node.h. */
#ifndef RAFTD_CORE_NODE_PEERS_COPIES_H
#define RAFTD_CORE_NODE_PEERS_COPIES_H

#include "core/node/peers/address.h"

struct original_process { /* the last process of a member that our link has reached */
    raft_id id;
    struct uuid store;
    uint64_t incarnation, process_nonce;
    uint32_t address_crc; /* CRC32C of the address in its hello */
};

struct copy_detection {
    struct original_process originals[NODE_ADDRESSES_MAX];
    uint32_t count;
    /* index of our membership when we were refused as a copy; 0 if we were not */
    raft_index refused_at_index;
    /* until then this process counts as the original, because a member reached it at its listed
     * address */
    mono_ms known_original_until;
    uint64_t edit_count;
};

void copies_record_original(struct node *n, const struct peer_hello *hello);
/* Returns true if the messages of this node must be ignored until our link has reached its process,
 * because it may run from a copied data directory. */
bool copies_is_peer_unverified(const struct node *n, raft_id id);

/* Returns true if this node has been refused as a copy of a data directory. */
bool copies_self_is_copy(const struct node *n);
/* Records that a member has refused this node as a copy of a data directory. */
void copies_record_own_refusal(struct node *n);
/* Confirms this node as the original if the member that sent a message reaches it at its listed
 * address. */
void copies_confirm_self_original(struct node *n, raft_id from);

#endif
