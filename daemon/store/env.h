/* env.h - one LMDB environment, opened in the only way that raftd uses, and its named records.
 *
 * Errors:    functions that return `rc` return LMDB's code unchanged, for the files of this
 *            directory only. store_env_open() returns a negative code of base/err.h after one log
 *            line.
 * Threads:   write transactions on one thread at a time, read transactions on any thread. */
#ifndef RAFTD_STORE_ENV_H
#define RAFTD_STORE_ENV_H

#include <lmdb.h>
#include <stddef.h>
#include <stdint.h>

struct store_env {
    MDB_env *mdb;  /* NULL: closed */
    MDB_dbi named; /* the unnamed database, which has the named records */
    char *path;    /* for messages; owned */
    uint32_t page; /* bytes. A file keeps the page size of the system that made it. */
};

/* 0, or -RD_ECONFIG after one log line: the LMDB that is loaded has another file format. */
int store_env_check_library(void);

/* dir/name must exist. Every commit is synced: raftd sets no flag that weakens it. */
int store_env_open(const char *dir, const char *name, uint64_t map_size, struct store_env *out);
/* Read-only: creates and changes nothing. The caller makes sure that no other process uses it. */
int store_env_inspect(const char *dir, const char *name, struct store_env *out);
/* The same without the check of its pages, also beside a writer. A read may then end the process. */
int store_env_glance(const char *dir, const char *name, struct store_env *out);
void store_env_close(struct store_env *env); /* close all transactions first */

static inline int store_env_fd(const struct store_env *env) /* of its data.mdb; borrowed */
{
    int fd = -1;

    (void)mdb_env_get_fd(env->mdb, &fd);
    return fd;
}

/* rc. Begins a write transaction. It first clears the readers of processes that have ended, such as an
 * LMDB tool that was killed, because no page that was freed after their start could be reused. */
int store_env_begin_write(MDB_env *mdb, MDB_txn **txn);
/* rc. Commits if `rc` is 0, and aborts otherwise. Sets *txn to NULL, because LMDB frees the
 * transaction even if the commit fails. */
int store_env_end(MDB_txn **txn, int rc);
/* rc. With MDB_CREATE in `flags` it writes. `name` NULL: the unnamed database. */
int store_env_open_database(MDB_env *mdb, const char *name, unsigned flags, MDB_dbi *out);

/* rc. A record of the unnamed database. The value is LMDB's and valid until the transaction
 * ends. */
int store_env_get(const struct store_env *env, MDB_txn *txn, const char *name, MDB_val *value);
int store_env_put(const struct store_env *env, MDB_txn *txn, const char *name, const void *data,
                  size_t size);

/* Bytes in the pages of a database. 0: LMDB does not say. */
uint64_t store_env_bytes(MDB_txn *txn, MDB_dbi dbi);
/* The same as of the last commit, together with the named records. */
uint64_t store_env_used(const struct store_env *env, MDB_dbi dbi);

#endif
