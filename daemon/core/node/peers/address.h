/* address.h - at which address each member is dialled, and how the membership gets the new
 * address of a member that moved. address.c explains the rules. */
#ifndef RAFTD_CORE_NODE_PEERS_ADDRESS_H
#define RAFTD_CORE_NODE_PEERS_ADDRESS_H

#include "core/node/types.h"

struct node;

enum { NODE_ADDRESSES_MAX = RAFT_MEMBERS_MAX + RAFT_VOTERS_MAX };

enum node_place {
    NODE_PLACE_LISTED,   /* in the membership, or else in the configuration */
    NODE_PLACE_SAID,     /* in the member's own hello */
    NODE_PLACE_TOLD,     /* in another member's hello, which reaches it there */
    NODE_PLACE_ANSWERED, /* the address of its last link */
    NODE_PLACES
};

struct node_address { /* the address to dial for one member or founder */
    raft_id id;
    enum node_place place; /* which of its addresses is dialled */
    mono_ms since;         /* since when it is dialled there, or the link is lost */
    uint32_t patience_ms;  /* without a link for this time, the next address is tried */
    uint32_t listed;       /* CRC32C of the address in the membership; 0: not known */
    bool is_unresolved;    /* as in the signs of the last failed dial */
};

struct addresses {
    struct node_address items[NODE_ADDRESSES_MAX];
    uint32_t count;
    raft_index index; /* of the membership that was compared last */
    uint64_t mark;    /* changes when another address is dialled */
};

/* The address to dial. `listed`: the one in the membership or the configuration. */
const char *address_to_dial(const struct node *n, raft_id id, const char *listed);
void address_met(struct node *n, raft_id id); /* a new process of this member sent its hello */
/* A connection to the dialled address failed. */
void address_failed(struct node *n, raft_id id, bool is_unresolved);
void address_lost(struct node *n, raft_id id); /* our link to it went down */
/* Where the sender of this hello reaches the member; "": it does not say. */
const char *address_found(const struct peer_hello *hello, raft_id id);
/* Is the member reached at its address in the membership? */
bool address_works(const struct node *n, const struct raft_member *member);
/* adds the members that this node reaches at another address */
void address_tell(const struct node *n, struct peer_hello *hello);
/* `mark`, mixed with what address_tell() adds */
uint64_t address_mark(const struct node *n, uint64_t mark);
void address_turn(struct node *n); /* also corrects the membership, if this node leads */
/* Another member at the address of this change, however it is spelled. NULL: none. */
const struct raft_member *address_owner(const struct node *n, const struct peer_change *change);
/* Why node `id` cannot have the address of that member, and what to do. */
void address_taken_text(const struct node *n, const struct raft_member *owner, raft_id id,
                        char why[PEER_WHY_SIZE]);

#endif
