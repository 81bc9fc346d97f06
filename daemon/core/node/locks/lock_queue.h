/* lock_queue.h - the queue of a lock or an election, which are the same thing.
 *
 * A lock candidate puts the key NAME/LEASE, with the id of its lease in hex. It holds NAME if no
 * other key under NAME/ was created before its own. The create revision of its key is its fencing
 * token. Keys that one transaction created are ordered by name.
 *
 * The caller passes the result of lock_queue_enter_txn() to node_transact(), and the answer to
 * lock_queue_store_fence(). Then it calls lock_queue_check_position(), at once and whenever the
 * watch of lock_queue_watch() is ready. If that watch is cancelled, the caller opens a new one and
 * checks again. A check takes O(log n) in the number of keys under the name.
 *
 * Threads: that of the state. Ownership: the caller gets one reference to each transaction. */
#ifndef RAFTD_CORE_NODE_LOCKS_LOCK_QUEUE_H
#define RAFTD_CORE_NODE_LOCKS_LOCK_QUEUE_H

#include "core/state/answer.h"
#include "core/state/watch.h"

struct lock_queue_key {
    uint64_t fence; /* create revision; 0 if there is no key */
    uint16_t size;
    uint8_t bytes[STATE_SHORT_KEY_MAX + 1];
};

struct lock_queue_entry {
    uint64_t lease;
    uint16_t prefix_size; /* length of "NAME/" */
    /* If set, only keys NAME/LEASE that have that lease count, and only the current revision can be
     * read. Candidates with and without this flag exclude each other, because both count all of
     * these keys. */
    bool counts_only_candidates;
    bool yields_when_asked,
        cannot_run; /* these five fields go into the flag of the lease (core/state/internal_keys.h) */
    bool is_drainable, is_pausable;
    uint32_t member; /* 0 if the lease gets no flag */
    const struct state_txn
        *extra_ops; /* extra operations for lock_queue_enter_txn(); may be NULL */
    struct lock_queue_key own_key;
    struct lock_queue_key
        key_ahead; /* a key ahead in the queue at the last check; size 0 if it is too long */
    uint64_t ahead_lease;
};

/* Initializes a candidate for the lock `name`, which has at most STATE_NAME_MAX bytes (asserted).
 * An observer passes lease 0. */
void lock_queue_init(struct lock_queue_entry *c, const void *name, size_t name_size,
                     uint64_t lease);

/* Returns the transaction that joins the lock's queue. A candidate that joins again with the same
 * lease keeps its place. With a TTL above 0, the transaction grants the lease first. The value has
 * at most STATE_VALUE_MAX bytes (asserted). */
struct blob *lock_queue_enter_txn(const struct lock_queue_entry *c, const void *value,
                                  size_t value_size, uint64_t grant_ttl_s);
/* Returns a transaction that corrects the member flag of a candidate that is already in the queue.
 * Of several such transactions, only the first applies. Returns NULL if the flag is correct or not
 * needed. */
struct blob *lock_queue_flag_update_txn(const struct lock_queue_entry *c,
                                        const struct state *state);
void lock_queue_store_fence(struct lock_queue_entry *c, const struct state_answer *found);
/* Returns a transaction that deletes the candidate's key, provided that only this attempt has put
 * it. After two puts, their order in the log does not show which attempt the client still waits
 * for, or has won with. */
struct blob *lock_queue_undo_enter_txn(const struct lock_queue_entry *c);
/* Returns a transaction that deletes the candidate's key, whichever attempt has put it, provided
 * that the key ahead is still in the queue. It therefore never releases a held lock. Requires
 * counts_only_candidates and a result of LOCK_QUEUE_WAITS. After -RD_ECONFLICT, call
 * lock_queue_check_position() again. */
struct blob *lock_queue_stop_waiting_txn(const struct lock_queue_entry *c);
/* Returns a transaction that deletes the candidate's key if the key still has the candidate's
 * lease. */
struct blob *lock_queue_resign_txn(const struct lock_queue_entry *c);
/* Gets the candidate's own key. Returns false if the key does not exist or has another lease. */
bool lock_queue_own_key(const struct lock_queue_entry *c, const struct state *state,
                        struct state_kv *out);
/* Adds compares to `txn` that hold until `key` is deleted or loses its lease. They borrow the key's
 * name. */
void lock_queue_require_key(const struct state_kv *key, struct state_txn *txn);

enum { LOCK_QUEUE_WAITS, LOCK_QUEUE_HOLDS };
/* Checks the candidate's position in the queue. Returns LOCK_QUEUE_WAITS or LOCK_QUEUE_HOLDS, or
 * -RD_ENO_LEASE if its key is gone or detached, or its lease is ending. */
int lock_queue_check_position(struct lock_queue_entry *c, const struct state *state);

/* Gets the key that holds the lock at `revision` (0 for now). The key is borrowed until the state
 * changes. Returns 0, -RD_ENOT_FOUND, or an error of state_run_read_txn(). */
int lock_queue_holder(const struct lock_queue_entry *c, const struct state *state,
                      uint64_t revision, struct state_kv *out);

/* Opens a watch on the lock's queue, from the next revision on. A candidate sees only keys that
 * leave the queue, and an observer sees all changes. With counts_only_candidates, a key also leaves
 * when a put takes its lease away. */
struct watch *lock_queue_watch(const struct lock_queue_entry *c, const struct state *state,
                               uint64_t token);

#endif
