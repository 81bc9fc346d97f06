/* entropy.h - random bytes from the kernel, for ids and seeds. Threads: any. */
#ifndef RAFTD_BASE_ENTROPY_H
#define RAFTD_BASE_ENTROPY_H

#include <stddef.h>

/* Fills `out` with random bytes from the kernel. `size` must be at most 256, so that no signal can
 * shorten the result. */
void entropy_fill(void *out, size_t size);

#endif
