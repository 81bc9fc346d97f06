/* rlog.h - the replicated log in its database: write a batch, verify the whole log, read a range.
 *
 * Errors: functions that return LMDB's code unchanged are only for the files of this directory. */
#ifndef RAFTD_STORE_RLOG_H
#define RAFTD_STORE_RLOG_H

#include "store/env.h"
#include "store/store.h"

/* Gets the first and last index of the log, which are both 0 if it is empty. Returns LMDB's
 * code. */
int store_rlog_bounds(MDB_txn *txn, MDB_dbi dbi, raft_index *first, raft_index *last);

/* Applies a batch to the log: trims it up to batch->base, cuts it at batch->first, and appends the
 * entries. Runs on the log thread, and returns LMDB's code. */
int store_rlog_write(const struct store_env *env, MDB_txn *txn, MDB_dbi dbi,
                     const struct store_batch *batch);

/* Reads the point after which the log begins; its index is 0 if the log was never trimmed. The
 * caller gets a reference. Returns 0, or -RD_ECORRUPT or another code after logging the error. */
int store_rlog_read_base(const struct store_env *env, MDB_txn *txn, struct raft_log_point *out);

/* One read transaction and its cursor, renewed for each use. So there is no allocation, and no
 * page is kept in use between two uses. Loop thread. */
struct store_log_reader {
    const struct store_env *env;
    MDB_txn *txn; /* NULL: not open */
    MDB_cursor *cursor;
};

/* returns LMDB's code */
int store_reader_open(const struct store_env *env, MDB_dbi dbi, struct store_log_reader *out);
void store_reader_close(struct store_log_reader *r);
/* Renews the read transaction, so that it sees everything committed so far. Returns LMDB's code. */
int store_reader_begin(struct store_log_reader *r);
void store_reader_end(struct store_log_reader *r);

/* ---- The rules for damaged entries, which the start and the scrub share. Any thread ---- */

struct store_log_walk { /* verifies consecutive entries */
    raft_index next_index;
    raft_term previous_term;      /* of the entry before */
    uint64_t previous_chain_hash; /* of the entry before */
    bool
        is_chain_hash_unknown; /* the entry before was not read, so the next chain value is not compared */
    raft_term term_max;
};

struct store_log_walk store_walk_init_after(const struct raft_log_point *base, raft_term term_max);
/* Verifies that the record with the key `index` is the next entry of the log, decodes it into `out`
 * and advances. Returns NULL, and the caller gets a reference to the entry's data; or returns what
 * is wrong. */
const char *store_walk_verify_next(struct store_log_walk *w, raft_index index, struct cursor record,
                                   struct raft_entry *out);

/* Returns true if the state on disk, which is as of `applied`, contains the entry `index`. A
 * damaged log can then be repaired by letting it begin after `applied`. `applied` is NULL if there
 * is no usable state. */
bool store_rlog_can_drop_entry(const struct raft_log_point *applied, raft_index index);
void store_rlog_warn_of_drop(const char *path, const struct store_bad_entry *bad);

struct store_verify_basis { /* what a log is verified against */
    const struct raft_log_point *log_base;
    raft_term term_max; /* the saved term: no entry may have a later one */
    /* Damage up to this point is harmless, because the state on disk has it. NULL: none. */
    const struct raft_log_point *applied;
    struct store_batch journal_tail; /* replaces LMDB's entries from its `first` on */
};

/* Verifies the whole log and passes each entry to `cb`, for store_verify_log(). Returns 0, a
 * negative code, or 1 if an entry up to trust->applied is damaged. store_rlog_load() reads entries
 * from LMDB for store_load_entries(). */
int store_rlog_verify(struct store_log_reader *r, const struct store_verify_basis *trust,
                      store_entry_cb *cb, void *arg);
uint32_t store_rlog_load(struct store_log_reader *r, raft_index first, uint32_t count_max,
                         uint64_t bytes_max, struct raft_entry *out);

#endif
