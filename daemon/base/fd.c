#include "base/fd.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

int fd_write_all(int fd, const void *data, size_t size)
{
    for (size_t done = 0; done < size;) {
        ssize_t n = write(fd, (const char *)data + done, size - done);

        if (n < 0 && errno != EINTR) {
            return -errno;
        }
        done += n > 0 ? (size_t)n : 0;
    }
    return 0;
}

int fd_sync_dir(int at, const char *path)
{
    int fd = openat(at, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0) {
        return -errno;
    }
    int code = fsync(fd) == 0 ? 0 : -errno;
    (void)close(fd);
    return code;
}

void fd_close(int fd)
{
    if (fd >= 0) {
        (void)close(fd);
    }
}

int stdfd_ensure_open(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) >= 0) {
            continue;
        }
        /* open() returns the lowest free number, which is `fd`. */
        if (open("/dev/null", (fd == STDIN_FILENO ? O_WRONLY : O_RDONLY) | O_CLOEXEC) < 0) {
            return -errno;
        }
    }
    return 0;
}

static mode_t file_type_of_fd(int fd)
{
    struct stat st;

    return fstat(fd, &st) == 0 ? st.st_mode & S_IFMT : 0;
}

int stdfd_reopen_nonblocking(int fd)
{
    return file_type_of_fd(fd) == S_IFIFO || isatty(fd)
               ? open(fd == STDOUT_FILENO ? "/proc/self/fd/1" : "/proc/self/fd/2",
                      O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)
               : -1;
}

/* Writes at most PIPE_BUF bytes if poll() reports that `fd` is writable, for a file that cannot be
 * opened again as non-blocking. Another process could fill a pipe in between; since Linux 6.4,
 * RWF_NOWAIT closes that gap. */
static ssize_t write_if_ready(int fd, const void *data, size_t size)
{
    if (poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, 0) <= 0) {
        errno = EAGAIN;
        return -1;
    }
    struct iovec piece = {.iov_len = size < PIPE_BUF ? size : PIPE_BUF};
    memcpy((void *)&piece.iov_base, (const void *)&data, sizeof data); /* it is only read */
    if (file_type_of_fd(fd) == S_IFIFO) {
        const ssize_t n = pwritev2(fd, &piece, 1, -1, RWF_NOWAIT);

        if (n >= 0 || errno == EAGAIN) {
            return n;
        }
    }
    return writev(fd, &piece, 1);
}

ssize_t stdfd_write_nonblocking(int fd, const void *data, size_t size)
{
    if (file_type_of_fd(fd) == S_IFSOCK) {
        return send(fd, data, size, MSG_DONTWAIT | MSG_NOSIGNAL);
    }
    const int own = stdfd_reopen_nonblocking(fd);
    if (own < 0) {
        return write_if_ready(fd, data, size);
    }
    const ssize_t n = write(own, data, size);
    const int error = errno;
    (void)close(own);
    errno = error;
    return n;
}
