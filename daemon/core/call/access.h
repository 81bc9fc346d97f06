/* access.h - what the user of a call may do. A NULL user may do everything. */
#ifndef RAFTD_CORE_CALL_ACCESS_H
#define RAFTD_CORE_CALL_ACCESS_H

#include "core/call/call.h"
#include "core/node/locks/lock_end.h"

/* Returns true if the user may use only the keys under a prefix. */
bool user_has_key_prefix(const struct user *user);
bool user_may_use_keys(const struct user *user, const struct key_span *keys);

/* Returns a random id for a new lease, which encodes the prefix of the call's user. A confined user
 * may use a lease if it may use all of the lease's keys, and a lease without keys unless the id was
 * drawn for another user. This node may not know all keys yet, so such a check needs a read
 * first. */
uint64_t call_random_lease_id(struct call *call);
/* Returns true if a list of leases may show this lease to the call's user. A confined user sees a
 * lease without keys only if its id was drawn for that user. */
bool call_may_list_lease(const struct call *call, uint64_t lease);

/* These two functions return true if the call's user may use the keys, or the call's lease.
 * Otherwise they end the call with an error. */
bool call_require_key_access(struct call *call, const struct key_span *keys);
bool call_require_lease_access(struct call *call);

/* Runs `next` if the user may use each lease to which the call's `txn` attaches a key, and ends the
 * call otherwise. It first does the linearizable read that this check needs. */
void call_authorize_txn_leases(struct call *call, call_step *next);
/* Checks the leases as call_authorize_txn_leases() does, and then writes the call's `txn` with
 * call_write(). */
void call_write_if_allowed(struct call *call, call_step *next);

/* Revokes the call's lease if its user may do so, and ends the call otherwise. With `only_known`, a
 * lease that was granted with the same id after this node's present state is not revoked. */
void call_revoke_lease(struct call *call, bool only_known, enum lock_end reason, call_step *next);

#endif
