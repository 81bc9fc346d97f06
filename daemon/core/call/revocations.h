/* revocations.h - revokes the leases of an owner that has ended. Pure. Threads: that of the node. */
#ifndef RAFTD_CORE_CALL_REVOCATIONS_H
#define RAFTD_CORE_CALL_REVOCATIONS_H

#include "core/call/call.h"

enum { REVOCATIONS_MAX = 64 }; /* open ones, so that clients' writes do not wait behind them */

struct revocation {
    uint64_t lease;
    bool held;          /* its contestant was the first in line */
    uint16_t name_size; /* 0: the lease had no contestant */
    uint8_t name[STATE_NAME_MAX];
};
typedef void revocation_cb(struct owner *owner, const struct revocation *done);

/* After calls_begin(), in each turn while the owner has ties. A revocation is repeated for one TTL.
 * `revoked` is not called if the lease has ended in another way. */
void revocations_start(struct entrance *entrance, struct owner *owner, revocation_cb *revoked);

#endif
