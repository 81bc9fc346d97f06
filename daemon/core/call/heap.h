/* heap.h - a cache of small memory blocks of any size, and a queue of bytes in such a block.
 * nghttp2 allocates a dozen blocks for each call. Threads: one. */
#ifndef RAFTD_CORE_CALL_HEAP_H
#define RAFTD_CORE_CALL_HEAP_H

#include "base/mem.h"

/* Blocks of up to 1 KiB are cached, in small size steps, because each of thousands of connections
 * keeps some blocks. */
enum { HEAP_SIZES = 64 };

struct small_block_cache { /* all zeros is an empty heap */
    struct mem_cache caches_by_size[HEAP_SIZES];
};

/* Allocates an uninitialized block, reusing a cached one if possible. */
void *heap_alloc(struct small_block_cache *h, size_t size);
/* Grows a block to at least `size` bytes and keeps its contents, like realloc(). `block` may be
 * NULL. */
void *heap_realloc(struct small_block_cache *h, void *block, size_t size);
/* Returns a block to the cache, or frees it if it is large. `block` may be NULL. */
void heap_free(struct small_block_cache *h, void *block);
void heap_done(struct small_block_cache *h);

struct fifo { /* all zeros is an empty queue, which has no memory */
    uint8_t *block;
    const uint8_t *data;
    size_t size;
};

void fifo_put(struct small_block_cache *h, struct fifo *f, const uint8_t *data, size_t size);
/* Removes the first `size` bytes from the queue. */
void fifo_drop(struct small_block_cache *h, struct fifo *f, size_t size);

#endif
