/* cache_file.h - a cache file: a small file in log/ that the node can do without.
 *
 * A dedicated thread overwrites the file in place and syncs it. So its content needs a checksum,
 * and old bytes may follow it. Every version of raftd ignores unknown files in log/, and removes
 * them with the store.
 *
 * Threads: loop thread, while the store is open. Errors: a failed write is a warning in the log. */
#ifndef RAFTD_STORE_CACHE_FILE_H
#define RAFTD_STORE_CACHE_FILE_H

#include "base/buf.h"

struct store_cache_file;

enum { STORE_CACHE_FILE_WAIT_MS = 1000 };

/* Opens the cache file `name` in log/, and appends at most `size_max` bytes of its content to
 * `found`. Returns NULL if the writing thread cannot be started. */
struct store_cache_file *store_cache_file_open(const char *data_dir, const char *name,
                                               size_t size_max, struct buf *found);
bool store_cache_file_is_idle(struct store_cache_file *m); /* true if no write is in progress */
/* true if the last write failed, or `m` is NULL */
bool store_cache_file_has_failed(const struct store_cache_file *m);
/* Starts writing a copy of `content` to the file. Call it only if store_cache_file_is_idle(). */
void store_cache_file_write(struct store_cache_file *m, const struct buf *content);
/* Waits at most STORE_CACHE_FILE_WAIT_MS for the current write, and returns true if it has ended.
 * After one timeout, later calls do not wait. */
bool store_cache_file_wait(struct store_cache_file *m);
void store_cache_file_close(
    struct store_cache_file *m); /* first waits as store_cache_file_wait() does */

#endif
