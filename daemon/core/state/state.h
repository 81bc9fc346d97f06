/* state.h - the replicated key-value state, in memory, with the data model of etcd.
 *
 * The global revision counts the writes that changed something. Each key has the revision that
 * created it, the revision that last modified it, and a version, which is 1 at creation. The
 * state is deterministic: the same entries give the same state, results, rows and digest on
 * every node. It uses no clock and no random numbers, and lists keys in byte order.
 *
 * A state begins at level 1, which every raftd reads. The first transaction of version 2 raises it
 * to level 2, which has key leases, a history and watches. Level 3 has keys above 480 bytes.
 *
 * Threads: one state, one thread. Ownership: stated per function. */
#ifndef RAFTD_CORE_STATE_STATE_H
#define RAFTD_CORE_STATE_STATE_H

#include "base/buf.h"
#include "core/state/command.h"

struct kv_item;
struct state;
struct state_answer; /* answer.h */
struct watch_set;    /* watch.h */

enum {
    /* Bytes that each key counts in addition to itself and its value: about what it takes in
     * memory. All nodes must use the same number. */
    STATE_KEY_COST = 128,
    STATE_LEASE_COST = 128,
    STATE_CHANGE_COST = 64, /* in the history, in addition to the version that it replaced */
};

struct state *state_new(void);
void state_free(struct state *s);
/* Sets the size limit of the history. With 0, the default, the history has only the newest
 * revision. */
void state_set_history_limit(struct state *s, uint64_t bytes);
/* Drops the history before `revision`, so that no watch can start before it. The revision has to
 * exist, and the state has to be at level 2 or higher. */
void state_compact_history(struct state *s, uint64_t revision);
/* Makes `s` the successor of `old`, an earlier state of the same cluster: `s` takes over its
 * watches and the size limit of its history. Frees `old`. */
void state_replace(struct state *s, struct state *old);

/* Frees a state's memory in steps, before the state is replaced or freed. Each call frees up to
 * `count` changes of the history and keys of clients, and returns true once none is left. What
 * locks need stays: leases, candidates' keys, the permit and the internal keys. Index, revision,
 * digest and sizes stay, too. After the first call, nothing may be applied, and no other key or
 * watch may be read. */
bool state_free_some(struct state *s, uint32_t count);
bool state_is_being_freed(const struct state *s); /* true after the first state_free_some() */

/* ---- Writing ---- */

struct state_result {
    /* 0, or a refusal that changed nothing: -RD_ECONFLICT or -RD_ESTALE_FENCE (a compare failed,
     * and there is no else branch), -RD_ENO_SPACE (beyond the quota), -RD_EINVALID (unknown
     * bytes, or an id with seq 0 or too far above its floor), -RD_EUNKNOWN_OUTCOME (a duplicate
     * below the origin's floor or of an earlier incarnation, so not applied). Only in version 2:
     * -RD_ENO_LEASE, -RD_ELEASE_EXISTS, -RD_ENOT_FOUND (a put keeps the value or lease of a missing
     * key), -RD_ETOO_LARGE (too many keys), -RD_ECOMPACTED or -RD_EFUTURE (a range's revision) */
    int code;
    bool is_duplicate;    /* the request was applied before, and this is its first result */
    bool succeeded;       /* every compare held, and code is 0 */
    uint64_t revision;    /* global revision after the request */
    uint64_t index, term; /* of the entry that first applied it */
    /* CONFLICT: the number found. STALE_FENCE: the entry's term. NO_SPACE: the size that
     * state_bytes() would have reached. NO_LEASE, LEASE_EXISTS: the id. TOO_LARGE: the limit.
     * COMPACTED, FUTURE: the nearest revision that can be read. With code 0: STATE_DELETES_MAX if
     * an operation with STATE_IN_PARTS has left keys, else 0 */
    uint64_t actual;
    uint32_t deleted; /* keys deleted */
};

/* Changes for the store, in this order: key -> bytes, or a deletion. A key has at most 4096 + 1
 * bytes. A later row replaces an earlier one with the same key. */
struct state_row {
    size_t key_offset, key_size;     /* offset in rows->bytes */
    size_t value_offset, value_size; /* ignored if deleted */
    bool deleted;
};
struct state_rows {
    struct buf bytes;
    struct state_row *rows;
    uint32_t count, capacity;
};
void state_rows_clear(struct state_rows *rows);
void state_rows_put(struct state_rows *rows, const void *key, size_t key_size, const void *value,
                    size_t value_size);
void state_rows_append(struct state_rows *rows, const struct state_rows *later);
/* Drops each row that a later row with the same key replaces. The effect on the store stays the
 * same. */
void state_rows_deduplicate(struct state_rows *rows);
void state_rows_done(struct state_rows *rows);

/* Applies one committed command entry. `index` must be above the last one, and `term` not lower
 * (asserted). Rows are appended to `rows` and steps to `answer`; both may be NULL. */
void state_apply(struct state *s, uint64_t index, uint64_t term, const void *data, size_t size,
                 struct state_result *result, struct state_rows *rows, struct state_answer *answer);

/* Returns the id of a lease that the last state_apply() granted or revoked. `number` counts from 0,
 * and the result is 0 after the last lease. */
uint64_t state_changed_lease_id(const struct state *s, uint32_t number);
/* keys that the last state_apply() compared, read or deleted */
uint32_t state_examined_key_count(const struct state *s);
/* Iterates over the locks whose candidates the last state_apply() has changed: each call stores one
 * name in `*name`. Start with `*at` = 0. A name may be repeated. Returns false after the last
 * one. */
bool state_next_changed_lock(const struct state *s, uint32_t *at, struct cursor *name);
/* Returns true if the newest revision has deleted this key. Always false at level 1. */
bool state_key_was_just_deleted(const struct state *s, const void *key, size_t key_size);

/* Applies an entry that has no command (no-op, membership): only the state's index and term
 * change. */
void state_skip_entry(struct state *s, uint64_t index, uint64_t term);

/* Forgets the requests of a node that was removed by the last applied entry. If its id is added
 * again, its window is empty. Every node has to call this at the same entry. Some of the deleted
 * rows may not exist. */
void state_forget_requests(struct state *s, uint32_t node, struct state_rows *rows);

/* Finds the result of a request that was already applied. Returns false if the request is not in
 * its origin's window of recent results. */
bool state_find_request_result(const struct state *s, const struct request_id *id,
                               struct state_result *result);

/* ---- Reading; results borrow from the state until its next change ---- */

struct state_kv {
    const uint8_t *key;
    uint16_t key_size;
    const uint8_t *value;
    uint32_t value_size;
    uint64_t create_revision, mod_revision, version;
    uint64_t lease; /* 0: none */
    struct kv_item
        *backing_item; /* the item that stores the key and value; NULL if they are elsewhere */
};

/* Takes a reference to a record, so that its key and value stay valid after any change, even after
 * state_free(). Pass the result to state_unref_item(). */
void *state_ref_item(struct kv_item *record);
void state_unref_item(void *held);

bool state_get(const struct state *s, const void *key, size_t key_size, struct state_kv *out);

/* Calls cb for each key that starts with `prefix` (size 0: any) and is not lower than `from`
 * (size 0: any), in byte order, until cb returns false. cb must not change the state. */
typedef bool state_kv_cb(void *arg, const struct state_kv *kv);
void state_each_key(const struct state *s, const void *prefix, size_t prefix_size, const void *from,
                    size_t from_size, state_kv_cb *cb, void *arg);

/* Runs an encoded read-only transaction; one that writes gets -RD_EINVALID. Unlike a log entry, it
 * may read the earlier revisions that are in this node's history. */
void state_run_read_txn(const struct state *s, const void *txn, size_t size,
                        struct state_result *result, struct state_answer *answer);

struct state_lease {
    uint64_t id;
    uint64_t ttl_s;
    uint64_t grant_index; /* the index of the entry that granted it */
    bool is_revoked;      /* it was revoked, and only a part of its keys is deleted so far */
};

const struct state_lease *state_find_lease(const struct state *s, uint64_t id); /* NULL: none */
/* Returns the first lease with this id or a higher one, or NULL. */
const struct state_lease *state_lease_lower_bound(const struct state *s, uint64_t id);
/* Calls `cb` for each key of the lease `id`, in byte order, until `cb` returns false. */
void state_each_key_of_lease(const struct state *s, uint64_t id, state_kv_cb *cb, void *arg);
void state_each_lease_key_from(const struct state *s, uint64_t id, const void *from,
                               size_t from_size, state_kv_cb *cb, void *arg);
uint64_t state_lease_count(const struct state *s);

/* The queue of a lock. The candidates of the lock NAME are the keys NAME/LEASE that have the lease
 * LEASE, written in hex, and at most STATE_SHORT_KEY_MAX bytes. They are queued in the order of
 * their creation, and within one revision in the order of their keys. Each of the following
 * functions takes O(log n). */
struct state_lock_queue {
    struct state_kv holder; /* the holder; its key begins with the lock's name */
    uint16_t name_size;
    uint64_t length;
};

/* Returns the length of the prefix NAME/ if the key is that of a lock candidate, and otherwise 0.
 * Only the key and the lease of `kv` are used. */
uint16_t state_candidate_prefix_size(const struct state_kv *kv);
/* Finds the first lock queue with this name or a higher one. Returns false if there is none. */
bool state_first_lock_queue_from(const struct state *s, const void *name, size_t name_size,
                                 struct state_lock_queue *out);
struct state_lock_queue state_lock_queue(const struct state *s, const void *name,
                                         size_t name_size); /* all zeros if the lock has no queue */
/* Finds the candidate directly before `key` in its lock's queue. Returns false if there is none, or
 * if the key is not a candidate's. */
bool state_candidate_before(const struct state *s, const void *key, size_t key_size,
                            struct state_kv *out);
/* Finds the candidate directly after `key` in its lock's queue. Returns false if there is none, or
 * if the key is not a candidate's. */
bool state_candidate_after(const struct state *s, const void *key, size_t key_size,
                           struct state_kv *out);
uint64_t state_lock_queue_count(const struct state *s);

struct state_history_stats {
    uint64_t oldest_revision; /* the first revision that can be watched or read; 0 at level 1 */
    uint64_t changes_count, bytes;
};
struct state_history_stats state_get_history_stats(const struct state *s);
/* Returns the state's set of watches. The pointer stays valid after state_replace(). */
struct watch_set *state_watches(const struct state *s);

unsigned state_level(const struct state *s);
uint64_t state_revision(const struct state *s);
uint64_t state_applied_index(const struct state *s); /* last applied */
uint64_t state_term(const struct state *s);          /* of that entry */
/* Returns the size that the quota limits: all keys and values, plus a fixed cost for each key and
 * lease. */
uint64_t state_bytes(const struct state *s);
uint64_t
state_key_count(const struct state *s); /* does not count internal keys (internal_keys.h) */
/* Returns a hash of everything that is replicated: keys, leases, revision and request windows. It
 * is equal on all nodes at the same index. */
uint64_t state_digest(const struct state *s);

/* ---- After a loss of data ---- */

/* Increases the revision by `revisions`, so that no lost revision is used again, and restarts the
 * history there. `revisions` is above 0, and no watch is open (asserted). `rows` may be NULL. */
void state_skip_revisions(struct state *s, uint64_t revisions, struct state_rows *rows);
/* Carries out a plain put or delete without a log entry or a new revision. Call it before
 * state_skip_revisions(). */
void state_write_without_entry(struct state *s, const struct state_op *op, struct state_rows *rows);
/* Forgets the remembered request results of all nodes, for a state that another cluster will
 * use. */
void state_forget_all_requests(struct state *s);

/* Appends all rows of the state except those of remembered requests, in the order of their keys. */
void state_export_rows(const struct state *s, struct state_rows *rows);
/* Appends the next rows of state_export_rows(), until `rows` has about `bytes`. `position` is NULL
 * for the first part, and otherwise the result of the previous call. Returns NULL after the last
 * part. The state must not change between the calls. */
void *state_export_rows_part(const struct state *s, void *position, size_t bytes,
                             struct state_rows *rows);

/* ---- Rebuilding from rows (each once, any order) into a new state, then state_finish_load ---- */

/* Loads a copy of one stored row into a new state. Returns 0, or -RD_ECORRUPT if the row is invalid
 * or its key was loaded before. */
int state_load_row(struct state *s, const void *key, size_t key_size, const void *value,
                   size_t value_size);
/* Finishes loading the rows: sets index, term and revision, and verifies the digest. Returns 0, or
 * -RD_ECORRUPT if the rows have another digest. state_digest() then returns theirs, and the state
 * may only be freed. */
int state_finish_load(struct state *s, uint64_t index, uint64_t term, uint64_t revision,
                      uint64_t digest);

#endif
