/* eviction.h - takes a lock from a holder that may still run.
 *
 * Nothing is deleted: the leader only refuses to renew the holder's lease
 * (core/state/internal_keys.h). So the lock moves when the holder releases it, or when its lease
 * expires, and both are safe.
 *
 * Threads: that of the state. Ownership: the caller gets one reference to the transaction. */
#ifndef RAFTD_CORE_NODE_LOCKS_EVICTION_H
#define RAFTD_CORE_NODE_LOCKS_EVICTION_H

#include "core/state/state.h"

/* Returns the transaction that evicts a lock's holder. It fails with -RD_ECONFLICT if the holder's
 * key has left the queue. */
struct blob *eviction_txn(const struct state_kv *holder);

/* Prepares a state whose later entries are lost, for `recover` and `restore`, and raises its
 * revision to `revision`. All lock candidates are evicted, because any of them may have released or
 * won its lock in the lost entries. Their keys stay, and block the lock until each has stopped. No
 * watch may be open. `rows` may be NULL. */
void eviction_after_data_loss(struct state *s, uint64_t revision, struct state_rows *rows);

#endif
