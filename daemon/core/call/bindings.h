/* bindings.h - binds leases to an owner, so that they end with it. An owner is a set of local
 * processes whose end the daemon can prove.
 *
 * A binding refers to one grant of a lease, and exists only in this node's memory. If a second
 * client renews the lease, the end of the first proves nothing, so the binding has no owner for the
 * rest of that grant. Pure. Threads: that of the node. */
#ifndef RAFTD_CORE_CALL_BINDINGS_H
#define RAFTD_CORE_CALL_BINDINGS_H

#include <sys/queue.h>

#include "core/state/state.h"
#include "core/state/tree.h"

struct lease_binding {
    RB_ENTRY(lease_binding) link;
    LIST_ENTRY(lease_binding) owner_link;
    uint64_t lease;
    uint64_t grant_index;      /* index of the entry that granted the lease */
    struct lease_owner *owner; /* NULL if the lease is no longer bound */
    bool is_revoked;           /* a revocation has begun, and may take effect at any time */
};

struct lease_owner { /* starts as all zeros, and must live while it has bindings or calls */
    LIST_HEAD(, lease_binding) bindings;
    uint32_t bindings_count;
    uint32_t open_call_count;
};

RB_HEAD(binding_tree, lease_binding);

struct lease_bindings { /* all zeros is an empty set */
    struct binding_tree tree;
    uint64_t last_swept_lease; /* the lease that was examined last */
    uint32_t open_revocations; /* number of open calls of revocations.h */
};

void bindings_done(struct lease_bindings *t);
/* These two functions update the binding of a lease when a client has granted it in the entry
 * `index`, or asks to renew it. `owner` is the client's owner, and may be NULL. */
void bindings_on_grant(struct lease_bindings *t, const struct state *state, uint64_t lease,
                       uint64_t index, struct lease_owner *owner);
void bindings_on_renewal(struct lease_bindings *t, const struct state *state, uint64_t lease,
                         struct lease_owner *owner);
/* Returns the binding of a lease, or NULL if there is none or its grant has ended. */
struct lease_binding *bindings_find(struct lease_bindings *t, const struct state *state,
                                    uint64_t lease);
void binding_detach_owner(struct lease_binding *binding);
/* Examines the next `count` bindings, and frees those whose grant has ended. */
void bindings_sweep(struct lease_bindings *t, const struct state *state, uint32_t count);

#endif
