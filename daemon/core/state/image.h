/* image.h - the rows of a state at one moment, read from memory, for a backup of a node whose files
 * cannot be used. An image shares its keys with the state, which may change meanwhile. It has no
 * rows of requests, because a restored cluster forgets them.
 *
 * Threads: that of the state. */
#ifndef RAFTD_CORE_STATE_IMAGE_H
#define RAFTD_CORE_STATE_IMAGE_H

#include "core/state/state.h"

struct state_image;

/* `*digest` gets the digest of the image's rows */
struct state_image *image_new(const struct state *s, uint64_t *digest);
/* Appends about `bytes` of the next rows, in the format of stream.h. Returns false if no rows are
 * left. */
bool image_read_rows(struct state_image *image, size_t bytes, struct buf *out);
void image_free(struct state_image *image);

#endif
