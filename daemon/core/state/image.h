/* image.h - the rows of a state at one moment, from memory: for a backup of a node whose files
 * cannot be used. It shares the keys with the state, which may change meanwhile. It has no rows of
 * requests, because a restored cluster forgets them.
 *
 * Threads: that of the state. */
#ifndef RAFTD_CORE_STATE_IMAGE_H
#define RAFTD_CORE_STATE_IMAGE_H

#include "core/state/state.h"

struct image;

struct image *image_new(const struct state *s, uint64_t *digest); /* that of its rows */
/* Appends the next rows as in stream.h, about `bytes` of them. False: these were the last. */
bool image_read(struct image *image, size_t bytes, struct buf *out);
void image_free(struct image *image);

#endif
