/* address.h - chooses the address at which each member is dialed, and updates the membership when a
 * member has moved. address.c explains the rules. */
#ifndef RAFTD_CORE_NODE_PEERS_ADDRESS_H
#define RAFTD_CORE_NODE_PEERS_ADDRESS_H

#include "core/node/types.h"

struct node;

enum { NODE_ADDRESSES_MAX = RAFT_MEMBERS_MAX + RAFT_VOTERS_MAX };

enum address_source {
    NODE_PLACE_LISTED,     /* in the membership, or else in the configuration */
    NODE_PLACE_ADVERTISED, /* in the member's own hello */
    NODE_PLACE_REPORTED,   /* in another member's hello, which reaches it there */
    NODE_PLACE_ANSWERED,   /* the address of its last link */
    NODE_PLACES
};

struct dial_state { /* which address is dialed for one member or founder */
    raft_id id;
    enum address_source source;  /* the source of the address that is dialed */
    mono_ms dialing_since;       /* when dialing there began, or the link was lost */
    uint32_t timeout_ms;         /* without a link for this time, the next address is tried */
    uint32_t listed_address_crc; /* CRC32C of the address in the membership; 0: not known */
    bool is_unresolved;          /* the last failed dial could not resolve its name */
};

struct dial_table {
    struct dial_state items[NODE_ADDRESSES_MAX];
    uint32_t count;
    raft_index membership_index; /* of the membership that was compared last */
    uint64_t edit_count;         /* changes when another address is dialed */
};

/* Returns the address at which to dial the member now. `listed` is its address in the membership or
 * the configuration. */
const char *address_to_dial(const struct node *n, raft_id id, const char *listed);
/* Returns to dialing the member's listed address, because a new process of it has sent its
 * hello. */
void address_peer_restarted(struct node *n, raft_id id);
/* Records a failed connection to the member, and switches to its next possible address after a
 * timeout. */
void address_on_dial_failed(struct node *n, raft_id id, bool is_unresolved);
/* Restarts the timeout for the member's current address, because our link to it went down. */
void address_restart_dial_timeout(struct node *n, raft_id id);
/* Returns the address at which the sender of this hello reaches the member `id`, or "" if the hello
 * names none. */
const char *address_reported_in(const struct peer_hello *hello, raft_id id);
/* Returns true if the member is reached at its address in the membership. */
bool address_works(const struct node *n, const struct raft_member *member);
/* Adds to our hello the members that this node reaches at a different address than the membership
 * lists. */
void address_fill_hello(const struct node *n, struct peer_hello *hello);
/* Mixes the addresses that address_fill_hello() reports into the given hash, and returns the
 * result. */
uint64_t address_fingerprint(const struct node *n, uint64_t hash);
/* Dials members at their new addresses. If this node leads, also corrects the address of a moved
 * member in the membership. */
void address_turn(struct node *n);
/* Returns another member that has the address of this change, in any spelling, or NULL. */
const struct raft_member *address_owner(const struct node *n, const struct peer_change *change);
/* Writes into `why` that node `id` cannot have the address of the member `owner`, and what to
 * do. */
void address_explain_conflict(const struct node *n, const struct raft_member *owner, raft_id id,
                              char why[PEER_WHY_SIZE]);

#endif
