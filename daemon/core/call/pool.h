/* pool.h - memory for the parts of a message, which is freed all at once. Threads: that of its cache. */
#ifndef RAFTD_CORE_CALL_POOL_H
#define RAFTD_CORE_CALL_POOL_H

#include <stdint.h>

#include "base/mem.h"

struct pool {                  /* all zeros: empty */
    struct mem_cache *spare;   /* its chunks come from there, and go back; may be NULL */
    struct pool_chunk *chunks; /* the first one has `left` bytes free */
    size_t left;
    size_t size; /* bytes that it has given out */
    struct pool_duty *duties;
};

void *pool_alloc(struct pool *p, size_t size);                 /* uninitialised */
void *pool_array(struct pool *p, size_t count, size_t size);   /* zeroed */
void *pool_list(struct pool *p, size_t count);                 /* of pointers to messages */
void *pool_dup(struct pool *p, const void *data, size_t size); /* a copy; NULL if it is empty */
void *pool_grow(struct pool *p, void *items, uint32_t count, uint32_t *capacity,
                size_t size);                      /* as mem_grow() */
char *pool_text(struct pool *p, const char *text); /* a copy */
void *pool_keep(struct pool *p, void *block);      /* takes one from mem_alloc() */
/* pool_done() calls `release` with the thing. */
void pool_defer(struct pool *p, void (*release)(void *thing), void *thing);
struct pool pool_take(struct pool *p); /* all that it has; `p` is empty afterwards */
void pool_done(struct pool *p);        /* it can be used again */

#endif
