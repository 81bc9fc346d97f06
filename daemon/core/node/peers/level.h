/* level.h - the gate to a higher level.
 *
 * An earlier raftd cannot apply a transaction of a later version. So the leader accepts the first one
 * only while all members offer the protocol of its level, and a node that has one speaks no lower
 * protocol. A founder writes one of version 2 directly after the membership, under the same
 * condition (formation.c). */
#ifndef RAFTD_CORE_NODE_PEERS_LEVEL_H
#define RAFTD_CORE_NODE_PEERS_LEVEL_H

#include "core/node/types.h"

struct node;

struct level {        /* the first entry of a version in the log; it may have been replaced since */
    raft_index index; /* 0: there was none */
    raft_term term;
};

/* The core was given this entry. It counts only if the log has it now. */
void level_note(struct node *n, const struct raft_entry *entry);
unsigned level_ahead(const struct node *n); /* of the state, once it has applied the whole log */
uint16_t level_protocol_min(const struct node *n);
/* Is the peer connected, and does it read the level? True for this node. */
bool level_is_read_by(const struct node *n, unsigned level, raft_id id);
bool level_is_read_by_all(const struct node *n, unsigned level, const struct raft_membership *m);
/* Leader: may this transaction go into the log? If not, `lacking` gets the members that prevent it,
 * or none if the log has an entry that will raise the level. */
bool level_allows(const struct node *n, const struct blob *txn, struct peer_lacking *lacking);
/* Refuses a request that needs the level, and names these members. */
void level_refuse(struct node *n, uint64_t token, unsigned level,
                  const struct peer_lacking *lacking);

#endif
