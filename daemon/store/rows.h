/* rows.h - the rows of the replicated state in their database, and the job of the state thread: one
 * checkpoint. A checkpoint is durable as a whole, together with the `applied` record, which names
 * the last log entry whose result is in the rows.
 *
 * daemon/core/state defines what a row means. The `applied` record has a digest of the state, so
 * rows that do not match it are detected when they are read.
 *
 * Threads: the loop thread calls these functions. The state thread writes a submitted checkpoint.
 * Ownership: as store.h says for checkpoints. */
#ifndef RAFTD_STORE_ROWS_H
#define RAFTD_STORE_ROWS_H

#include "store/env.h"
#include "store/reserve.h"
#include "store/row.h"
#include "store/store.h"
#include "store/worker.h"

struct store_rows {
    const struct store_env *env; /* state/ */
    MDB_dbi dbi;
    MDB_dbi staged_dbi; /* staging.h; 0: there is no such database yet */
    struct store_worker worker;
    struct store_reserve space_reserve;
    struct store_reserve
        *log_space_reserve;             /* has the free space that the node shows; may be NULL */
    struct store_checkpoint checkpoint; /* being written */
    _Atomic uint64_t used_bytes;        /* store_env_used_bytes(), as of the last result or later */
    uint64_t dirty_pool_bytes;          /* for the next store_dirty_pages_free() */
    pthread_mutex_t scrub_mutex;        /* held for a checkpoint, or for a step of a scrub */
    struct store_scrub_tally
        *scrub_tally; /* of the scrub under way, or NULL; guarded by `scrub_mutex` */
};

/* Opens the database of rows, creating it if necessary, and prepares the state thread. Returns 0,
 * or after logging the error -RD_ECORRUPT, -RD_EDISK, -RD_EDISK_FULL or -errno. */
int store_rows_init(struct store_rows *r, const struct store_env *env);

/* Deletes the staged rows that an earlier process has left. Call it before the worker starts. If
 * there is no space for that, they stay until the next snapshot or start. */
void store_rows_drop_staged(struct store_rows *r);

/* Opens the database of rows read-only. Returns 0, a negative code, or 1 if the database does not
 * exist because no checkpoint was ever written. */
int store_rows_open_read_only(struct store_rows *r, const struct store_env *env);

/* Writes a checkpoint on the calling thread, for commands on a directory that no raftd uses.
 * Returns 0, or a negative code after logging the error. */
int store_rows_write_offline(const struct store_env *env,
                             const struct store_checkpoint *checkpoint);

/* Reads the log position that the rows reflect in this transaction; its index is 0 if there are no
 * rows. The caller gets a reference. Returns 0, or a negative code after logging the error. */
int store_rows_read_applied(const struct store_rows *r, MDB_txn *txn, struct store_applied *out);

/* Passes every row to `cb`, and stores their applied position in `out`. This implements
 * store_state_load(). */
int store_rows_load(const struct store_rows *r, store_row_cb *cb, void *arg,
                    struct store_applied *out);

/* Opens a snapshot, which reads all rows as they are now while checkpoints continue (snapshot.c).
 * Its read transaction keeps old pages in use, so each checkpoint makes the file grow. That growth
 * is limited. */
struct store_snapshot *store_rows_open_snapshot(const struct store_rows *rows,
                                                struct store_applied *applied);

#endif
