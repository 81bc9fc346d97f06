/* lock_end.h - why the holder of a lock has left. Only waiting times depend on the reason.
 *
 * A revocation carries the reason in a compare that is always true, so each node learns it from the
 * log entry and nothing is stored. The key of that compare does not exist. If the holder has
 * failed, its facts are appended to that key. Threads: any. */
#ifndef RAFTD_CORE_NODE_LOCKS_LOCK_END_H
#define RAFTD_CORE_NODE_LOCKS_LOCK_END_H

#include "base/instance.h"
#include "core/state/command.h"

/* The numbers are in the log and in the admin protocol, so a new reason goes to the end. */
enum lock_end {
    LOCK_END_RELEASED,
    LOCK_END_DIED,
    LOCK_END_CHECK_FAILED,
    LOCK_END_STOPPED, /* released, because the client was asked to stop */
    LOCK_END_EXPIRED, /* a client cannot give this reason or the next two */
    LOCK_END_MOVED,
    LOCK_END_EVICTED,
    LOCK_END_ADDRESS_TAKEN = 9, /* lock_history.h defines the two numbers before it */
    LOCK_END_ATTACH_TIMEOUT,
    LOCK_END_KILLED, /* STOPPED after SIGKILL; the history keeps that as a flag */
};

/* Converts a reason number from a client to the enum. A number that a client may not give becomes
 * LOCK_END_RELEASED. */
enum lock_end lock_end_from_client(uint64_t number);

/* Returns a transaction that revokes a holder's lease and carries the reason. The caller gets one
 * reference. */
struct blob *lock_end_revoke_txn(const struct state_op *revoke, enum lock_end reason);
/* Like lock_end_revoke_txn(), but also carries the facts that the holder has reported, if they
 * explain a failure. */
struct blob *lock_end_txn_with_facts(const struct state_op *revoke, enum lock_end reason,
                                     const struct instance_facts *facts);
/* Returns the facts about a failed holder that a log entry carries. They are empty if it has
 * none. */
struct instance_facts lock_end_failure_facts(const struct state_command *command);
/* Returns why a holder left, according to the log entry that ended it. Never returns MOVED or
 * EVICTED, which are known only from the flags of the lease (core/state/internal_keys.h). */
enum lock_end lock_end_from_entry(const struct state_command *command);

#endif
