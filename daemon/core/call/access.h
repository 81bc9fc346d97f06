/* access.h - what the user of a call may do. A NULL user may do everything. */
#ifndef RAFTD_CORE_CALL_ACCESS_H
#define RAFTD_CORE_CALL_ACCESS_H

#include "core/call/call.h"
#include "core/node/locks/lock_end.h"

bool user_is_confined(const struct user *user); /* to a prefix */
bool user_may_use(const struct user *user, const struct span *keys);

/* A confined user may use a lease if it may use all of its keys. It may use one without keys unless
 * its id was drawn for another user. This node may not know all keys yet, so a read comes first. */
uint64_t call_draw_lease(struct call *call);
/* For lists. They have a lease without keys only if its id was drawn for this user. */
bool call_sees_lease(const struct call *call, uint64_t lease);

/* These end the call if they return false. */
bool call_may_use(struct call *call, const struct span *keys);
bool call_may_use_lease(struct call *call);

/* Runs `next` if the user may use each lease to which the call's `txn` attaches a key, and ends the
 * call otherwise. It does the read itself. */
void call_check_leases(struct call *call, call_step *next);
void call_write_if_allowed(struct call *call,
                           call_step *next); /* then call_write() of that `txn` */

/* Revokes the call's lease, if its user may. `only_known`: not if its id is granted again after this
 * node's state. */
void call_revoke(struct call *call, bool only_known, enum lock_end reason, call_step *next);

#endif
