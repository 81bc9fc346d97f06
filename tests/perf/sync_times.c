/* A preloaded library for scripts/bench --failover. Before and after each sync, it appends a line
 * to the file SYNC_TIMES: the thread, the start, and the end or 0, in ns of CLOCK_MONOTONIC. A
 * process that is killed during a sync leaves only the first line. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int times_fd = -1;

__attribute__((constructor)) static void open_times(void)
{
    const char *path = getenv("SYNC_TIMES");

    times_fd = path ? open(path, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;
}

static long long now_ns(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000000LL + now.tv_nsec;
}

static long timed(long call, int fd, const void *data, size_t size, off_t offset)
{
    long long began = now_ns();

    (void)dprintf(times_fd, "%d %lld 0\n", gettid(), began);
    long result = syscall(call, fd, data, size, offset);
    int error = errno;

    (void)dprintf(times_fd, "%d %lld %lld\n", gettid(), began, now_ns());
    errno = error;
    return result;
}

int fsync(int fd)
{
    return (int)timed(SYS_fsync, fd, NULL, 0, 0);
}

int fdatasync(int fildes)
{
    return (int)timed(SYS_fdatasync, fildes, NULL, 0, 0);
}

/* LMDB makes its second sync by a write with O_DSYNC. */
static ssize_t write_at(int fd, const void *data, size_t size, off_t offset)
{
    return fcntl(fd, F_GETFL) & O_DSYNC ? timed(SYS_pwrite64, fd, data, size, offset)
                                        : syscall(SYS_pwrite64, fd, data, size, offset);
}

/* A library may use either name. */
typeof(write_at) as_pwrite __asm__("pwrite") __attribute__((alias("write_at")));
typeof(write_at) as_pwrite64 __asm__("pwrite64") __attribute__((alias("write_at")));
