/* pool.h - memory for the parts of a message, which is freed all at once. Threads: that of its
 * cache. */
#ifndef RAFTD_CORE_CALL_POOL_H
#define RAFTD_CORE_CALL_POOL_H

#include <stdint.h>

#include "base/mem.h"

struct pool { /* all zeros is an empty pool */
    struct mem_cache
        *chunk_cache;          /* the cache that its chunks come from and go back to; may be NULL */
    struct pool_chunk *chunks; /* the first one has `free_bytes` bytes free */
    size_t free_bytes;
    size_t allocated_bytes; /* bytes that it has given out */
    struct pool_cleanup *cleanups;
};

/* Allocates `size` uninitialized bytes, which live until pool_done(). */
void *pool_alloc(struct pool *p, size_t size);
/* Allocates a zeroed array of `count` elements of `size` bytes from the pool. */
void *pool_array(struct pool *p, size_t count, size_t size);
/* Allocates a zeroed array of `count` pointers to messages from the pool. */
void *pool_pointer_array(struct pool *p, size_t count);
/* Returns a copy of `data` in the pool, or NULL if `size` is 0. */
void *pool_dup(struct pool *p, const void *data, size_t size);
/* Like mem_grow(), makes space for one more element in an array, but allocates from the pool. */
void *pool_grow_array(struct pool *p, void *items, uint32_t count, uint32_t *capacity, size_t size);
char *pool_strdup(struct pool *p, const char *text); /* Returns a copy of a string in the pool. */
/* Takes ownership of a block from mem_alloc(), which pool_done() then frees. Returns the block. */
void *pool_adopt_block(struct pool *p, void *block);
/* Arranges for pool_done() to call `release` with `thing`. */
void pool_defer(struct pool *p, void (*release)(void *thing), void *thing);
/* Moves the contents of `p` into a new pool, and returns that. `p` is empty afterwards. */
struct pool pool_move_out(struct pool *p);
/* Runs the deferred releases, and frees all memory of the pool. The pool can be used again. */
void pool_done(struct pool *p);

#endif
