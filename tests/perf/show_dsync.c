/* A preloaded library for scripts/bench --flush-ms. strace delays each fdatasync(), but LMDB makes
 * its second sync by a write with O_DSYNC. After such a write, this makes a call that strace
 * delays, and that does no I/O. */
#include <errno.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

static ssize_t write_and_show(int fd, const void *data, size_t size, off_t offset)
{
    ssize_t written = syscall(SYS_pwrite64, fd, data, size, offset);
    int error = errno;

    if (fcntl(fd, F_GETFL) & O_DSYNC) {
        (void)syscall(SYS_fdatasync, -1);
    }
    errno = error;
    return written;
}

/* A library may use either name. */
typeof(write_and_show) as_pwrite __asm__("pwrite") __attribute__((alias("write_and_show")));
typeof(write_and_show) as_pwrite64 __asm__("pwrite64") __attribute__((alias("write_and_show")));
