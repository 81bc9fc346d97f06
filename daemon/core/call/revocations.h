/* revocations.h - revokes the leases of an owner that has ended. Pure. Threads: that of the
 * node. */
#ifndef RAFTD_CORE_CALL_REVOCATIONS_H
#define RAFTD_CORE_CALL_REVOCATIONS_H

#include "core/call/call.h"

enum { REVOCATIONS_MAX = 64 }; /* open at once, so that clients' writes do not wait behind them */

struct revocation {
    uint64_t lease;
    bool held_lock;          /* the lease's candidate held its lock */
    uint16_t lock_name_size; /* 0 if the lease had no lock candidate */
    uint8_t lock_name[STATE_NAME_MAX];
};
typedef void revocation_cb(struct lease_owner *owner, const struct revocation *done);

/* Starts to revoke the leases that are bound to an owner that has ended. Call it after
 * calls_begin_turn(), in each turn while the owner has bindings. A failed revocation is retried for
 * one TTL. `revoked` is not called if the lease has ended in another way. */
void revocations_start(struct frontend *frontend, struct lease_owner *owner,
                       revocation_cb *revoked);

#endif
