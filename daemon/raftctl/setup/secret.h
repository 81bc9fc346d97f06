/* secret.h - bufs with a private key in them. A buf that grows leaves a copy in freed memory, so
 * these have a fixed capacity. Threads: any. */
#ifndef RAFTD_RAFTCTL_SETUP_SECRET_H
#define RAFTD_RAFTCTL_SETUP_SECRET_H

#include "base/buf.h"

enum { SECRET_MAX = 256 * 1024 }; /* bytes */

/* Gives the buf its fixed capacity for a secret. Call this before the first byte is put in. */
void secret_reserve(struct buf *b);

/* Appends the contents of a file or pipe. Returns 0, -EFBIG if they exceed SECRET_MAX, or
 * -errno. */
int secret_read(int fd, struct buf *out);
int secret_read_file(const char *path, struct buf *out);

/* Overwrites the bytes, and frees them. */
void secret_done(struct buf *b);

#endif
