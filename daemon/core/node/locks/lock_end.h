/* lock_end.h - why a holder has left. Only waiting times depend on it.
 *
 * A revocation carries the reason as a compare that always holds. So each node learns it from the
 * entry, and nothing is stored. The key of that compare does not exist, and its end carries the facts
 * of a holder that has failed. Threads: any. */
#ifndef RAFTD_CORE_NODE_LOCKS_LOCK_END_H
#define RAFTD_CORE_NODE_LOCKS_LOCK_END_H

#include "base/instance.h"
#include "core/state/command.h"

/* The numbers are in the log and in the admin protocol, so a new reason goes to the end. */
enum lock_end {
    LOCK_END_RELEASED,
    LOCK_END_DIED,
    LOCK_END_CHECK_FAILED,
    LOCK_END_STOPPED, /* released, because the client was told to stop */
    LOCK_END_EXPIRED, /* a client cannot give this one and the next two */
    LOCK_END_MOVED,
    LOCK_END_EVICTED,
    LOCK_END_ADDRESS_TAKEN = 9, /* lock_history.h has the numbers before it */
    LOCK_END_ATTACH_TIMEOUT,
    LOCK_END_KILLED, /* as STOPPED, after SIGKILL. The history keeps that as a flag, not as a cause */
};

/* The reason that a client means by this number. */
enum lock_end lock_end_given(uint64_t number);

/* The transaction of a revocation. The caller gets one reference. */
struct blob *lock_end_txn(const struct state_op *revoke, enum lock_end reason);
/* The same for a holder that has reported these facts. They are kept if they explain a failure. */
struct blob *lock_end_txn_with_facts(const struct state_op *revoke, enum lock_end reason,
                                     const struct instance_facts *facts);
/* Returns the facts that an entry carries. They are empty if it has none. */
struct instance_facts lock_end_facts(const struct state_command *command);
/* What an entry says. MOVED and EVICTED are known from the marks of the lease
 * (core/state/own.h). */
enum lock_end lock_end_of(const struct state_command *command);

#endif
