/* quota.h - the limit on the size of the state. The leader writes it into each entry, so members of
 * all versions refuse the same entries. Writes that a failover needs get a reserve above
 * config.state_bytes_max. */
#ifndef RAFTD_CORE_NODE_REQUESTS_QUOTA_H
#define RAFTD_CORE_NODE_REQUESTS_QUOTA_H

#include "core/raft/types.h"
#include "core/state/command.h"

struct node;

struct quota {      /* state_bytes_max of a leader, as its entries show it */
    raft_term term; /* of that leader */
    uint64_t bytes;
};

/* Returns the limit on the state's size to write into the entry of this transaction. */
uint64_t quota_limit_for_txn(const struct node *n, const struct blob *txn);
/* Records and returns the state_bytes_max of the leader that wrote this applied entry. Returns 0 if
 * the entry does not show it. */
uint64_t quota_learn_from_entry(struct node *n, raft_term term, const struct state_command *c);

#endif
