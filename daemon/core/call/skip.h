/* skip.h - takes waiting candidates out of a lock's queue while the holder is still ahead of them.
 * A skipped candidate has therefore never held the lock, and a mistake costs it only its place.
 *
 * Pure. Threads: that of the node. */
#ifndef RAFTD_CORE_CALL_SKIP_H
#define RAFTD_CORE_CALL_SKIP_H

#include "core/call/call.h"

struct lock_waiters { /* a lock's holder and waiters; borrowed until the state changes */
    struct state_kv holder, waiting[LOCK_WAITING_MAX];
    uint32_t count;
    bool has_more;
};

/* Reads up to LOCK_WAITING_MAX candidates that wait behind `queue->holder` into `queue`. */
void skip_read_waiters(const struct call *call, struct lock_waiters *queue);
bool skip_is_allowed(const struct call *call, const struct state_kv *candidate);

/* Begins a transaction to which skip_add_to_txn() adds the candidates to skip. It applies only
 * while the holder and each skipped candidate are still in their places. */
void skip_begin_txn(const struct lock_waiters *queue, struct state_txn *txn);
void skip_add_to_txn(const struct state_kv *skipped, struct state_txn *txn);

/* Returns a transaction that skips each candidate with other addresses or units than the holder, if
 * a better candidate waits behind it. That sorts the queue before the holder fails. The lock must
 * have a holder. The caller gets one reference, or NULL if there is nothing to do. */
struct blob *skip_mismatched_waiters_txn(const struct call *call, struct cursor name);

/* These two functions prepare the revocation of a holder's lease. skip_read_first_if_lagging() lets
 * this node catch up, and skip_unavailable_waiters() skips the next candidates if their members
 * cannot serve them. Each then runs `next`, even after a failure, and at once if there is nothing
 * to do. */
void skip_read_first_if_lagging(struct call *call, call_step *next);
void skip_unavailable_waiters(struct call *call, struct cursor name, call_step *next);

#endif
