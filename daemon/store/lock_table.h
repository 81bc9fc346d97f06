/* lock_table.h - moves LMDB's table of readers and its mutexes from lock.mdb into memory.
 *
 * LMDB maps lock.mdb, and each transaction writes to that map, also one that only reads. While the
 * file system is frozen, such a write waits. A thread that waits there may also block the
 * allocations of all other threads. LMDB has no option for this: with MDB_NOLOCK, a commit would
 * reuse the pages that a snapshot still reads.
 *
 * Only one process uses a data directory, so the table need not be shared. The file is left with
 * zeros. LMDB's own tools then refuse the environment while raftd has it open, and do not read
 * pages that are being reused. The next process that opens it alone fills the file again. */
#ifndef RAFTD_STORE_LOCK_TABLE_H
#define RAFTD_STORE_LOCK_TABLE_H

#include <stddef.h>

/* Returns true if another process, such as mdb_copy, has the environment in `path` open. The table
 * then has to stay in the file. Call this before mdb_env_open(), because it would release LMDB's
 * locks. */
bool store_lock_table_is_shared(const char *path);

/* Moves the lock table of the environment in `path` into private memory. Call it right after
 * mdb_env_open(), before another thread uses the environment; LMDB has then written only the first
 * `used` bytes. Returns 0, or -errno if the map is not found in /proc, and the table stays in the
 * file. */
int store_lock_table_detach(const char *path, size_t used);

#endif
