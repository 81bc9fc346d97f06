/* dirty_pages.h - frees the memory that LMDB keeps after a large commit.
 *
 * A write transaction has a copy in memory of each page that it changes. Afterwards LMDB keeps these
 * copies in a pool until the environment is closed, up to 512 MiB. It has no call that empties the
 * pool. But a nested transaction takes its copies from the pool, and its commit passes the parent's
 * copies of the same pages to free(). So nested transactions empty the pool, within a parent that is
 * then aborted. Nothing is written to the file.
 *
 * Threads: the one that writes to the environment, between its transactions. */
#ifndef RAFTD_STORE_DIRTY_PAGES_H
#define RAFTD_STORE_DIRTY_PAGES_H

#include "store/env.h"

/* Empties LMDB's pool of page copies. `bytes` is an upper bound on what the last transaction
 * changed. After a small transaction the pool is kept for the next one, and after an error too. */
void store_dirty_pages_free(const struct store_env *env, uint64_t bytes);

#endif
