/* writer.h - writes to LMDB's log, one commit at a time. A commit becomes durable as a whole.
 *
 * Threads:   the loop thread calls these functions. The log thread writes a submitted commit.
 * Ownership: as store.h says for batches. */
#ifndef RAFTD_STORE_WRITER_H
#define RAFTD_STORE_WRITER_H

#include "store/env.h"
#include "store/record.h"
#include "store/reserve.h"
#include "store/worker.h"

struct store_file_presence;

struct store_commit {               /* parts that are all zeros are not written */
    struct store_batch tail, batch; /* in this order */
    struct store_journal_position journal_position;
    struct store_identity identity;
    /* if set, the log thread checks the files' names after the commit */
    struct store_file_presence *files_to_check;
};

struct store_writer {
    const struct store_env *env;
    MDB_dbi dbi;
    struct store_worker worker;
    struct store_reserve space_reserve;
    struct store_commit commit; /* being written */
    bool needs_reserve_refill;  /* since the last commit, the reserve has not been filled up */
    _Atomic uint64_t available_bytes;
    _Atomic uint64_t used_bytes; /* store_env_used_bytes(), as of the last result or later */
};

int store_writer_init(struct store_writer *w, const struct store_env *env,
                      MDB_dbi dbi); /* returns 0 or -errno */

/* These write a commit, and fill the space reservation, on the calling thread. Use them only before
 * the log thread runs. */
int store_writer_write_now(struct store_writer *w,
                           const struct store_commit *commit); /* returns 0 or a negative code */
bool store_writer_reserve_now(struct store_writer *w);         /* false: the reserve is low */

/* Writes the parts of `commit` within the caller's transaction. Returns LMDB's code. */
int store_writer_put_commit(const struct store_env *env, MDB_txn *txn, MDB_dbi dbi,
                            const struct store_commit *commit);
/* Writes a commit on the calling thread, for commands on a directory that no raftd uses. Returns 0,
 * or a negative code after logging the error. */
int store_writer_write_offline(const struct store_env *env, MDB_dbi dbi,
                               const struct store_commit *commit);

/* Hands a commit to the log thread. The worker's result is 0, or says why nothing was written:
 * -RD_EMAP_FULL, or -RD_EDISK_FULL if it was stopped while it waited for space. Any other failure
 * ends the process. */
void store_writer_submit(struct store_writer *w, const struct store_commit *commit);

/* Adds the disk space for the batch's entries to `need`. */
void store_writer_add_space_need(const struct store_writer *w, const struct store_batch *batch,
                                 struct store_space_need *need);
/* Returns the reserved bytes available for new entries (store_reserve_available()), as of the last
 * result or later. */
uint64_t store_writer_available_bytes(const struct store_writer *w);

#endif
