/* lock_history_file.h - the logs of a history of locks as bytes. Threads: that of the history. */
#ifndef RAFTD_CORE_NODE_LOCKS_LOCK_HISTORY_FILE_H
#define RAFTD_CORE_NODE_LOCKS_LOCK_HISTORY_FILE_H

#include "core/node/locks/lock_history.h"

enum { LOCK_HISTORY_FILE_MAX = 192 << 10 };

/* Appends at most LOCK_HISTORY_FILE_MAX bytes. For that, the longest logs may be cut. */
void lock_history_encode(const struct lock_history *h, const struct uuid *cluster, struct buf *out);
/* Into an empty history. Bytes after the encoding are ignored. False: the bytes are damaged, or
 * of another cluster or format; the history stays empty. */
bool lock_history_decode(struct lock_history *h, const struct uuid *cluster, const void *data,
                         size_t size);

#endif
