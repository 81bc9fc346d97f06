/* env.h - one LMDB environment, opened in the only way that raftd uses, and its named records.
 *
 * Errors: some functions return LMDB's code (`rc`) unchanged, and are only for the files of this
 * directory. store_env_open() logs the error and returns a negative code of base/err.h.
 * Threads: write transactions on one thread at a time, read transactions on any thread. */
#ifndef RAFTD_STORE_ENV_H
#define RAFTD_STORE_ENV_H

#include <lmdb.h>
#include <stddef.h>
#include <stdint.h>

struct store_env {
    MDB_env *mdb;              /* NULL: closed */
    MDB_dbi named_records_dbi; /* the unnamed database, which has the named records */
    char *path;                /* for messages; owned */
    uint32_t page_size;        /* bytes. A file keeps the page size of the system that made it. */
};

/* Returns 0, or -RD_ECONFIG after logging an error if the loaded LMDB library has another file
 * format. */
int store_env_check_lmdb_version(void);

/* Verifies the pages of the environment in dir/name, which must exist, and opens it for writing.
 * Every commit is synced, because raftd sets no flag that weakens durability. */
int store_env_open(const char *dir, const char *name, uint64_t map_size, struct store_env *out);
/* Verifies and opens an environment read-only, and creates or changes nothing. The caller makes
 * sure that no other process uses it. */
int store_env_open_read_only(const char *dir, const char *name, struct store_env *out);
/* Opens an environment read-only without verifying its pages, even while another process writes to
 * it. A later read may therefore crash the process. */
int store_env_open_unverified(const char *dir, const char *name, struct store_env *out);
void store_env_close(struct store_env *env); /* close all transactions first */

static inline int store_env_fd(const struct store_env *env) /* of its data.mdb; borrowed */
{
    int fd = -1;

    (void)mdb_env_get_fd(env->mdb, &fd);
    return fd;
}

/* Begins a write transaction, and returns LMDB's code. It first clears the readers of dead
 * processes, such as a killed LMDB tool, because they would prevent the reuse of freed pages. */
int store_env_begin_write(MDB_env *mdb, MDB_txn **txn);
/* Commits the transaction if `rc` is 0, and aborts it otherwise. Returns LMDB's code. Sets *txn to
 * NULL, because LMDB frees the transaction even if the commit fails. */
int store_env_end_txn(MDB_txn **txn, int rc);
/* Opens the database `name`, or the unnamed one if `name` is NULL. With MDB_CREATE in `flags` it
 * uses a write transaction. Returns LMDB's code. */
int store_env_open_database(MDB_env *mdb, const char *name, unsigned flags, MDB_dbi *out);

/* Reads the record `name` of the unnamed database, and returns LMDB's code. The value belongs to
 * LMDB and is valid until the transaction ends. */
int store_env_get(const struct store_env *env, MDB_txn *txn, const char *name, MDB_val *value);
int store_env_put(const struct store_env *env, MDB_txn *txn, const char *name, const void *data,
                  size_t size);

/* Returns the bytes in the pages of a database, or 0 if LMDB reports an error. */
uint64_t store_env_database_bytes(MDB_txn *txn, MDB_dbi dbi);
/* Returns the bytes in the pages of `dbi` and of the named records, as of the last commit. */
uint64_t store_env_used_bytes(const struct store_env *env, MDB_dbi dbi);

#endif
