/* staging.h - the rows of a snapshot that is still arriving. They gather in a second database of
 * state/, which nothing reads, until one small transaction makes it the database of the rows.
 *
 * Errors:  all functions return LMDB's code.
 * Threads: the one that writes to the environment. For this directory only. */
#ifndef RAFTD_STORE_STAGING_H
#define RAFTD_STORE_STAGING_H

#include "store/env.h"

/* Exchanges the contents of the staged and the live database of rows. Call it before the
 * transaction uses either of them. */
int store_staging_swap(const struct store_env *env, MDB_txn *txn);

/* Deletes all rows of `dbi`, with a bounded amount of memory. The last commit has these rows in
 * `committed`, which is the other database after a swap. */
int store_staging_delete_rows(const struct store_env *env, MDB_txn *txn, MDB_dbi dbi,
                              MDB_dbi committed);

#endif
