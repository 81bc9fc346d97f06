/* fd.h - blocking work on file descriptors. A result is 0 or -errno. Threads: any. */
#ifndef RAFTD_BASE_FD_H
#define RAFTD_BASE_FD_H

#include <stddef.h>
#include <sys/types.h>

/* Writes all `size` bytes, continuing after a short write or a signal. */
int fd_write_all(int fd, const void *data, size_t size);

/* Makes the names in a directory durable. `at` and `path` are as for openat(). */
int fd_sync_dir(int at, const char *path);
/* Closes `fd` unless it is negative. Errors are ignored, so sync a written file first. */
void fd_close(int fd);

/* Opens /dev/null for each of the descriptors 0, 1 and 2 that is closed. Otherwise the next opened
 * file would get that number, and log lines could end up in a database. Call this first, before
 * other threads exist. Returns 0, or -errno if one is still closed.
 *
 * Standard input is opened for writing and the others for reading, so their use still fails. A
 * program that this process executes finds them closed. */
int stdfd_ensure_open(void);

/* Opens the pipe or terminal behind descriptor 1 or 2 again, with O_NONBLOCK. Setting that flag on
 * the original would affect other programs that share it. Returns the new descriptor, or -1 for
 * another kind of file or another user's. */
int stdfd_reopen_nonblocking(int fd);

/* Writes as much to descriptor 1 or 2 as it takes without blocking. Returns the number of bytes, or
 * -1 with errno, which is EAGAIN if it is full. Async-signal-safe. */
ssize_t stdfd_write_nonblocking(int fd, const void *data, size_t size);

#endif
