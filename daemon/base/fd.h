/* fd.h - blocking work on file descriptors. A result is 0 or -errno. Threads: any. */
#ifndef RAFTD_BASE_FD_H
#define RAFTD_BASE_FD_H

#include <stddef.h>
#include <sys/types.h>

/* Continues after a short write or a signal. */
int fd_write_all(int fd, const void *data, size_t size);

/* Makes the names in a directory durable. `at` and `path` are as for openat(). */
int fd_sync_dir(int at, const char *path);
/* Does nothing if `fd` is negative. It reports no error, so a written file needs a sync first. */
void fd_close(int fd);

/* If a program is started with descriptor 0, 1 or 2 closed, the next file that it opens gets that
 * number, and log lines could end up in a database. So call this first, before other threads exist.
 *
 * Opens /dev/null for those that are closed: for writing as standard input, for reading as the
 * others. So their use still fails, as it would with a closed descriptor. A program that this
 * process executes finds them closed. 0; -errno: one is still closed. */
int stdfd_ensure(void);

/* Opens the pipe or terminal of descriptor 1 or 2 again, with O_NONBLOCK. That flag belongs to the
 * open file, which other programs may share. -1: it is another kind of file, or another user's. */
int stdfd_open_own(int fd);

/* Writes what descriptor 1 or 2 takes without a wait for its reader. Returns the number of bytes,
 * or -1 with errno, which is EAGAIN if it is full. Async-signal-safe. */
ssize_t stdfd_write_now(int fd, const void *data, size_t size);

#endif
