/* leaving.h - keeps a member drained while this node asks for its removal.
 *
 * The client has drained the member by a flag with a short lease (core/state/internal_keys.h), and
 * has then seen it without locks. A handover may take minutes, and the client may be frozen. So
 * this node renews that lease, and asks a leader only while the drain is sure to last. */
#ifndef RAFTD_CORE_NODE_CHANGES_LEAVING_H
#define RAFTD_CORE_NODE_CHANGES_LEAVING_H

#include "core/node/types.h"

struct node;

struct drain_renewal { /* the renewals of a drain's lease; starts zeroed */
    uint64_t seq;      /* these three describe the last renewal that was sent */
    raft_term term;
    mono_ms sent_at;
    mono_ms unanswered_since; /* when that seq was first sent; 0 once it is answered */
    mono_ms confirmed_until;  /* a leader that is asked before this time acts within the drain */
};

/* The first function returns true if the drain that the change requires has ended, and the second
 * if the drain is not confirmed to last. Both return false for a change without `drain_revision`,
 * and once the member is removed. */
bool leaving_drain_has_ended(const struct node *n, const struct peer_change *c);
bool leaving_drain_unconfirmed(const struct node *n, const struct peer_change *c,
                               const struct drain_renewal *l);

/* Renews the lease that keeps the leaving member drained, if that is due. */
void leaving_renew_drain_lease(struct node *n, const struct peer_change *c,
                               struct drain_renewal *l);
void leaving_on_reply(const struct node *n, struct drain_renewal *l,
                      const struct peer_leases *reply);
mono_ms leaving_deadline(const struct node *n, const struct drain_renewal *l);

#endif
