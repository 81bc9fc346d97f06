/* fd.h - blocking work on file descriptors. A result is 0 or -errno. Threads: any. */
#ifndef RAFTD_BASE_FD_H
#define RAFTD_BASE_FD_H

#include <stddef.h>

/* Continues after a short write or a signal. */
int fd_write_all(int fd, const void *data, size_t size);

/* Makes the names in a directory durable. `at` and `path` are as for openat(). */
int fd_sync_dir(int at, const char *path);
/* Does nothing if `fd` is negative. It reports no error, so a written file needs a sync first. */
void fd_close(int fd);

#endif
