/* memo.h - a small file in log/ that the node can do without.
 *
 * A thread of its own overwrites the file in place, and syncs it. So its content needs a sum, and
 * old bytes may follow it. Every version of raftd ignores unknown files in log/, and removes them
 * with the store.
 *
 * Threads: loop thread, while the store is open. Errors: a failed write is a warning in the log. */
#ifndef RAFTD_STORE_MEMO_H
#define RAFTD_STORE_MEMO_H

#include "base/buf.h"

struct store_memo;

enum { STORE_MEMO_WAIT_MS = 1000 };

/* Appends what can be read of the file to `found`, at most `size_max` bytes. NULL: there is no
 * thread to write it. */
struct store_memo *store_memo_open(const char *data_dir, const char *name, size_t size_max,
                                   struct buf *found);
bool store_memo_is_ready(struct store_memo *m);         /* the last write has ended */
bool store_memo_has_failed(const struct store_memo *m); /* that write; true for NULL */
void store_memo_write(struct store_memo *m, const struct buf *content); /* if it is ready. Copies */
/* Waits until it is ready, but at most STORE_MEMO_WAIT_MS, and not again after that. */
bool store_memo_wait(struct store_memo *m);
void store_memo_close(struct store_memo *m); /* waits in the same way */

#endif
