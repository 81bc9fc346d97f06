/* lease.h - the key leases of the state, by id. They have no expiry time here, because the leader
 * measures that (core/node/leases/leases.c). kv.h finds their keys. Only for this directory.
 *
 * Threads: one set, one thread. Ownership: leases are copied in; results borrow until the next
 * change. */
#ifndef RAFTD_CORE_STATE_LEASE_H
#define RAFTD_CORE_STATE_LEASE_H

#include "core/state/state.h"
#include "core/state/tree.h"

RB_HEAD(lease_tree, lease_item);

struct lease_set { /* all zeros: empty */
    struct lease_tree tree;
    uint64_t count;
    uint64_t digest; /* sum of the leases' hashes */
};

uint64_t lease_hash(const struct state_lease *lease); /* returns the lease's part of the digest */
void lease_set_done(struct lease_set *set);
const struct state_lease *lease_find(const struct lease_set *set, uint64_t id); /* NULL: none */
/* Returns the first lease with this id or a higher one, or NULL. */
const struct state_lease *lease_lower_bound(const struct lease_set *set, uint64_t id);
/* Adds or replaces the lease with this id. A TTL of 0 removes it. */
void lease_put(struct lease_set *set, struct state_lease lease);

#endif
