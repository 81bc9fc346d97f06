/* eviction.h - takes a lock from a holder that may still run.
 *
 * Nothing is deleted: the leader only refuses to renew the holder's lease (core/state/own.h). So
 * the lock moves when the holder releases it, or when its lease expires, and both are safe.
 *
 * Threads: that of the state. Ownership: the caller gets one reference to the transaction. */
#ifndef RAFTD_CORE_NODE_LOCKS_EVICTION_H
#define RAFTD_CORE_NODE_LOCKS_EVICTION_H

#include "core/state/state.h"

/* It fails with -RD_ECONFLICT if this key has left the line. */
struct blob *eviction_txn(const struct state_kv *holder);

/* For `recover` and `restore`: prepares a state whose later entries are lost, and gives it this
 * revision, which is above its own. Any contestant may have released its lock or won it since. So
 * all of them are evicted. Their keys stay, and block the lock until each has stopped. No watch is
 * open. `rows` may be NULL. */
void eviction_after_loss(struct state *s, uint64_t revision, struct state_rows *rows);

#endif
