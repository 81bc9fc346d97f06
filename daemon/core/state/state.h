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
/* The limit of the history. With 0, the default, it has only the newest revision. */
void state_set_history_bytes(struct state *s, uint64_t bytes);
/* Drops the history before a revision that exists, at level 2. No watch can start before it. */
void state_compact(struct state *s, uint64_t revision);
/* `s` replaces `old`, an earlier state of the same cluster, and takes its watches and its limit of
 * the history. Frees `old`. */
void state_succeed(struct state *s, struct state *old);

/* For a state that is about to be replaced or freed. Each call frees up to `count` changes of the history and
 * keys of clients. True: none is left. What locks need stays: leases, contestants, the permit and the internal
 * keys. Index, revision, digest and sizes stay, too. Nothing may be applied any more, and nobody may
 * read other keys or a watch. */
bool state_shed(struct state *s, uint32_t count);
bool state_is_shed(const struct state *s); /* since the first of those calls */

/* ---- Writing ---- */

struct state_result {
    /* 0, or a refusal that changed nothing: -RD_ECONFLICT or -RD_ESTALE_FENCE (a compare failed,
     * and there is no else branch), -RD_ENO_SPACE (beyond the quota), -RD_EINVALID (unknown
     * bytes, or an id with seq 0 or too far above its floor), -RD_EUNKNOWN_OUTCOME (a duplicate
     * below the origin's floor or of an earlier incarnation, so not applied). Only in version 2:
     * -RD_ENO_LEASE, -RD_ELEASE_EXISTS, -RD_ENOT_FOUND (a put keeps the value or lease of a missing
     * key), -RD_ETOO_LARGE (too many keys), -RD_ECOMPACTED or -RD_EFUTURE (a range's revision) */
    int code;
    bool repeated;        /* the request was applied before, and this is its first result */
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
    size_t key_at, key_size;     /* offset in rows->bytes */
    size_t value_at, value_size; /* ignored if deleted */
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
/* Keeps only the last row of each key. The meaning stays the same. */
void state_rows_compact(struct state_rows *rows);
void state_rows_done(struct state_rows *rows);

/* Applies one committed command entry. `index` must be above the last one, and `term` not lower
 * (asserted). Rows are appended to `rows` and steps to `answer`; both may be NULL. */
void state_apply(struct state *s, uint64_t index, uint64_t term, const void *data, size_t size,
                 struct state_result *result, struct state_rows *rows, struct state_answer *answer);

/* Right after state_apply(): the ids of the leases that it granted or revoked, by number from 0.
 * 0: there are no more. */
uint64_t state_changed_lease(const struct state *s, uint32_t number);
uint32_t state_examined(const struct state *s); /* and how many keys it compared, read or deleted */
/* And the names of the lines whose contestants it changed, one in each call. `at` begins with 0. A
 * name may come again. False: there are no more. */
bool state_changed_line(const struct state *s, uint32_t *at, struct cursor *name);
/* Did the newest revision delete this key? Only at level 2. */
bool state_has_deleted(const struct state *s, const void *key, size_t key_size);

/* For an entry without a command (no-op, membership): only index and term change. */
void state_skip(struct state *s, uint64_t index, uint64_t term);

/* Forgets the requests of a node that was removed by the last applied entry. If its id is added
 * again, its window is empty. Every node has to call this at the same entry. Some of the deleted
 * rows may not exist. */
void state_forget(struct state *s, uint32_t node, struct state_rows *rows);

/* The first result of a request that is still in its origin's window. False: unknown. */
bool state_recall(const struct state *s, const struct request_id *id, struct state_result *result);

/* ---- Reading; results borrow from the state until its next change ---- */

struct state_kv {
    const uint8_t *key;
    uint16_t key_size;
    const uint8_t *value;
    uint32_t value_size;
    uint64_t create_revision, mod_revision, version;
    uint64_t lease;         /* 0: none */
    struct kv_item *record; /* has the key and the value; NULL: they are elsewhere */
};

/* Keeps the bytes of a record after any change, even after state_free(). */
void *state_hold(struct kv_item *record);
void state_release(void *held);

bool state_get(const struct state *s, const void *key, size_t key_size, struct state_kv *out);

/* Calls cb for each key that starts with `prefix` (size 0: any) and is not lower than `from`
 * (size 0: any), in byte order, until cb returns false. cb must not change the state. */
typedef bool state_kv_cb(void *arg, const struct state_kv *kv);
void state_each(const struct state *s, const void *prefix, size_t prefix_size, const void *from,
                size_t from_size, state_kv_cb *cb, void *arg);

/* Runs an encoded transaction that only reads; another one gets -RD_EINVALID. Unlike an entry, it
 * may read the earlier revisions that this node's history has. */
void state_read(const struct state *s, const void *txn, size_t size, struct state_result *result,
                struct state_answer *answer);

struct state_lease {
    uint64_t id;
    uint64_t ttl_s;
    uint64_t granted; /* index of the entry */
    bool ended;       /* it was revoked, and only a part of its keys is deleted so far */
};

const struct state_lease *state_lease(const struct state *s, uint64_t id); /* NULL: none */
/* The first lease with this id or a higher one, or NULL. */
const struct state_lease *state_lease_from(const struct state *s, uint64_t id);
/* As state_each(), for the keys of a lease. */
void state_each_leased(const struct state *s, uint64_t id, state_kv_cb *cb, void *arg);
void state_each_leased_from(const struct state *s, uint64_t id, const void *from, size_t from_size,
                            state_kv_cb *cb, void *arg);
uint64_t state_leases(const struct state *s);

/* The contestants of a name are its keys NAME/LEASE that have this lease, whose id is in hex. They
 * have at most STATE_SHORT_KEY_MAX bytes, and stand in line in the order of their creation, and those of one revision in the order of their
 * keys. Each of these functions takes O(log n). */
struct state_line {
    struct state_kv first; /* its key begins with the name */
    uint16_t name_size;
    uint64_t length;
};

/* The size of NAME/ if the key is a contestant, else 0. It needs only the key and its lease. */
uint16_t state_contestant_prefix(const struct state_kv *kv);
/* The first line with this name or a higher one. False: there is none. */
bool state_line_from(const struct state *s, const void *name, size_t name_size,
                     struct state_line *out);
struct state_line state_line(const struct state *s, const void *name,
                             size_t name_size); /* all zeros: there is none */
/* The contestant right before the one with this key. False: none is, or the key is no contestant. */
bool state_ahead(const struct state *s, const void *key, size_t key_size, struct state_kv *out);
/* The same for the one right after it. */
bool state_behind(const struct state *s, const void *key, size_t key_size, struct state_kv *out);
uint64_t state_lines(const struct state *s);

struct state_history {
    uint64_t oldest; /* the first revision that can be watched or read; 0 at level 1 */
    uint64_t changes, bytes;
};
struct state_history state_history(const struct state *s);
/* The pointer stays valid after state_succeed(). */
struct watch_set *state_watches(const struct state *s);

unsigned state_level(const struct state *s);
uint64_t state_revision(const struct state *s);
uint64_t state_index(const struct state *s); /* last applied */
uint64_t state_term(const struct state *s);  /* of that entry */
/* keys, values and a fixed cost per key and lease, as limited by the quota */
uint64_t state_bytes(const struct state *s);
uint64_t state_keys(const struct state *s); /* without those of own.h */
/* hash of everything that is replicated: keys, leases, revision, windows. Equal on all nodes at the same
 * index */
uint64_t state_digest(const struct state *s);

/* ---- After a loss of data ---- */

/* The revision increases by `revisions`, so that no revision is used twice, and the history begins
 * there. `revisions` is above 0, and no watch is open (asserted). `rows` may be NULL. */
void state_skip_revisions(struct state *s, uint64_t revisions, struct state_rows *rows);
/* Before that: carries out a plain put or delete without an entry. */
void state_amend(struct state *s, const struct state_op *op, struct state_rows *rows);
/* For a state that another cluster uses. */
void state_forget_origins(struct state *s);

/* Appends all rows except those of origins, in the order of their keys. */
void state_data_rows(const struct state *s, struct state_rows *rows);
/* The same in parts, for a state that does not change in between. Appends rows until `rows` has about
 * `bytes`. `position` is NULL for the first part, and else the previous result. NULL: it was the last. */
void *state_data_rows_part(const struct state *s, void *position, size_t bytes,
                           struct state_rows *rows);

/* ---- Rebuilding from rows (each once, any order) into a new state, then state_load_done ---- */

/* Copies the row. -RD_ECORRUPT: not a valid row, or the second one with its key. */
int state_load_row(struct state *s, const void *key, size_t key_size, const void *value,
                   size_t value_size);
/* 0, or -RD_ECORRUPT: the loaded rows have another digest than the given one. state_digest()
 * then returns theirs, and the state may only be freed. */
int state_load_done(struct state *s, uint64_t index, uint64_t term, uint64_t revision,
                    uint64_t digest);

#endif
