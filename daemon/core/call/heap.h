/* heap.h - small blocks of any size that are used again, and a queue of bytes in such a block.
 * nghttp2 allocates a dozen blocks for each call. Threads: one. */
#ifndef RAFTD_CORE_CALL_HEAP_H
#define RAFTD_CORE_CALL_HEAP_H

#include "base/mem.h"

/* Up to 1 KiB, in small steps, because each of thousands of connections keeps some blocks. */
enum { HEAP_SIZES = 64 };

struct heap { /* all zeros: empty */
    struct mem_cache sizes[HEAP_SIZES];
};

void *heap_alloc(struct heap *h, size_t size);                /* uninitialised */
void *heap_realloc(struct heap *h, void *block, size_t size); /* `block` may be NULL */
void heap_free(struct heap *h, void *block);                  /* NULL is allowed */
void heap_done(struct heap *h);

struct fifo { /* all zeros: empty. Then it has no memory */
    uint8_t *block;
    const uint8_t *data;
    size_t size;
};

void fifo_put(struct heap *h, struct fifo *f, const uint8_t *data, size_t size);
void fifo_drop(struct heap *h, struct fifo *f, size_t size); /* removes the first bytes */

#endif
