/* log_file.h - a thread that writes the log's lines if stderr is a file. For log.c only.
 *
 * O_NONBLOCK has no effect on a file, so a write waits while the file system is frozen or its disk
 * hangs. The caller of log_file_put() waits for the thread, so that a line is in the file before
 * the answer that follows it, and survives a kill. But it waits only for a short time, and not at
 * all while an earlier line is outstanding. Such lines gather in memory, up to 1 MiB.
 *
 * Threads: any, but one log_file_put() at a time. */
#ifndef RAFTD_BASE_LOG_FILE_H
#define RAFTD_BASE_LOG_FILE_H

#include <stdint.h>
#include <sys/types.h>

bool log_file_start(uint32_t wait_ms); /* false if stderr is no file, or the thread cannot start */
/* Passes a line to the writing thread, and returns as write() does. A line that is still in memory
 * counts as written. */
ssize_t log_file_put(const void *text, size_t size);
void log_file_flush(uint32_t wait_ms); /* waits at most that long for pending lines */

#endif
