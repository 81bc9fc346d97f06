#include "raftctl/setup/secret.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

void secret_reserve(struct buf *b)
{
    if (b->capacity < SECRET_MAX + 2) { /* one byte that shows an excess, and a NUL */
        buf_reserve(b, SECRET_MAX + 2);
    }
}

int secret_read(int fd, struct buf *out)
{
    secret_reserve(out);
    while (out->size <= SECRET_MAX) {
        ssize_t n = read(fd, out->data + out->size, SECRET_MAX + 1 - out->size);
        if (n == 0) {
            return 0;
        }
        if (n < 0 && errno != EINTR) {
            return -errno;
        }
        out->size += n > 0 ? (size_t)n : 0;
    }
    return -EFBIG;
}

int secret_read_file(const char *path, struct buf *out)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);

    if (fd < 0) {
        return -errno;
    }
    int code = secret_read(fd, out);
    (void)close(fd);
    return code;
}

void secret_done(struct buf *b)
{
    if (b->data) {
        explicit_bzero(b->data, b->capacity);
    }
    buf_done(b);
}
