#include "core/call/pool.h"

#include <string.h>

#ifdef MEM_CACHE_BLOCKS /* AddressSanitizer has to see the end of each part */
enum { CHUNK_BYTES = 0 };
#else
enum { CHUNK_BYTES = 2032 };
#endif

struct pool_chunk {
    struct pool_chunk *next;
    size_t size; /* CHUNK_BYTES, or that of one larger part */
    uint8_t data[];
};

struct pool_cleanup {
    struct pool_cleanup *next;
    void (*release)(void *thing);
    void *object;
};

static void *alloc_in_own_chunk(struct pool *p, size_t size)
{
    struct pool_chunk *chunk = mem_alloc(sizeof *chunk + size);
    struct pool_chunk **place = p->chunks ? &p->chunks->next : &p->chunks;

    *chunk = (struct pool_chunk){*place, size};
    *place = chunk;
    return chunk->data;
}

static void add_chunk(struct pool *p)
{
    size_t size = sizeof(struct pool_chunk) + CHUNK_BYTES;
    struct pool_chunk *chunk =
        p->chunk_cache ? mem_cache_take(p->chunk_cache, size) : mem_alloc(size);

    *chunk = (struct pool_chunk){p->chunks, CHUNK_BYTES};
    p->chunks = chunk;
    p->free_bytes = CHUNK_BYTES;
}

void *pool_alloc(struct pool *p, size_t size)
{
    size_t aligned = (size + sizeof(uint64_t) - 1) / sizeof(uint64_t) * sizeof(uint64_t);

    p->allocated_bytes += aligned;
    if (aligned > CHUNK_BYTES) {
        return alloc_in_own_chunk(p, size);
    }
    if (aligned > p->free_bytes || !p->chunks) {
        add_chunk(p);
    }
    p->free_bytes -= aligned;
    return p->chunks->data + p->free_bytes;
}

void *pool_array(struct pool *p, size_t count, size_t size)
{
    return memset(pool_alloc(p, count * size), 0, count * size);
}

void *pool_pointer_array(struct pool *p, size_t count)
{
    return pool_array(p, count, sizeof(void *));
}

void *pool_dup(struct pool *p, const void *data, size_t size)
{
    return size ? memcpy(pool_alloc(p, size), data, size) : NULL;
}

char *pool_strdup(struct pool *p, const char *text)
{
    return pool_dup(p, text, strlen(text) + 1);
}

void *pool_grow_array(struct pool *p, void *items, uint32_t count, uint32_t *capacity, size_t size)
{
    if (count < *capacity) {
        return items;
    }
    *capacity = 2 * count + 1;
    void *larger = pool_alloc(p, *capacity * size);
    return count ? memcpy(larger, items, count * size) : larger;
}

void pool_defer(struct pool *p, void (*release)(void *thing), void *thing)
{
    struct pool_cleanup *cleanup = pool_alloc(p, sizeof *cleanup);

    *cleanup = (struct pool_cleanup){p->cleanups, release, thing};
    p->cleanups = cleanup;
}

void *pool_adopt_block(struct pool *p, void *block)
{
    pool_defer(p, mem_free, block);
    return block;
}

struct pool pool_move_out(struct pool *p)
{
    const struct pool all = *p;

    *p = (struct pool){.chunk_cache = p->chunk_cache};
    return all;
}

/* Frees everything in the pool. It works on a copy of `p`, because `p` may lie in the pool's own
 * memory. */
void pool_done(struct pool *p)
{
    const struct pool all = pool_move_out(p);

    for (const struct pool_cleanup *cleanup = all.cleanups; cleanup; cleanup = cleanup->next) {
        cleanup->release(cleanup->object);
    }
    for (struct pool_chunk *chunk = all.chunks, *next; chunk; chunk = next) {
        next = chunk->next;
        if (all.chunk_cache && chunk->size == CHUNK_BYTES) {
            mem_cache_return_block(all.chunk_cache, chunk);
        } else {
            mem_free(chunk);
        }
    }
}
