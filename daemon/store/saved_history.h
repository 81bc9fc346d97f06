/* saved_history.h - log/history: the file that a clean stop leaves for the next start.
 *
 * The node can do without it, and any beginning of its content is useful
 * (core/state/saved_history.h). So if the disk is slow or nearly full, the file is shorter. Every
 * version of raftd ignores unknown files in log/, and removes them with the store.
 *
 * Threads: loop thread, while the data directory is locked. Errors: a warning in the log. */
#ifndef RAFTD_STORE_SAVED_HISTORY_H
#define RAFTD_STORE_SAVED_HISTORY_H

#include "base/buf.h"

/* Saves the history of keys to log/history, and takes ownership of the bytes of `content`. Returns
 * within 3 s, even if the disk hangs. */
void store_saved_history_write(const char *data_dir, struct buf *content);
/* Appends at most `size_max` bytes of log/history to `out`. Returns false if the file cannot be
 * opened. */
bool store_saved_history_read(const char *data_dir, size_t size_max, struct buf *out);
void store_saved_history_remove(const char *data_dir);

#endif
