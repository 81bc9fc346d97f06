/* lock_history_file.h - encodes and decodes the logs of the lock history. Threads: that of the
 * history. */
#ifndef RAFTD_CORE_NODE_LOCKS_LOCK_HISTORY_FILE_H
#define RAFTD_CORE_NODE_LOCKS_LOCK_HISTORY_FILE_H

#include "core/node/locks/lock_history.h"

enum { LOCK_HISTORY_FILE_MAX = 192 << 10 };

/* Appends the encoded history, in at most LOCK_HISTORY_FILE_MAX bytes. To fit, the longest logs may
 * lose their oldest changes. */
void lock_history_encode(const struct lock_history *h, const struct uuid *cluster, struct buf *out);
/* Decodes a file into an empty history, and ignores bytes after the encoding. Returns false and
 * leaves the history empty if the bytes are damaged, or belong to another cluster or format. */
bool lock_history_decode(struct lock_history *h, const struct uuid *cluster, const void *data,
                         size_t size);

#endif
