/* access.h - what the user of a call may do. A NULL user may do everything. */
#ifndef RAFTD_CALL_ACCESS_H
#define RAFTD_CALL_ACCESS_H

#include "call/call.h"

bool user_is_confined(const struct user *user); /* to a prefix */
bool user_may_use(const struct user *user, const struct span *keys);
/* May it use all keys of the lease? 0, -RD_EPERMISSION, or -RD_ETOO_LARGE if they are too many to
 * examine. A confined user needs a read first, because this node may not know all of them yet. */
int user_lease_access(const struct user *user, const struct state *state, uint64_t lease);

/* These end the call if they return false. */
bool call_may_use(struct call *call, const struct span *keys);
bool call_may_use_lease(struct call *call);

/* Revokes the call's lease, if its user may. */
void call_revoke(struct call *call, call_step *next);

#endif
