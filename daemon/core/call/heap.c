#include "core/call/heap.h"

#include <string.h>

enum { SMALLEST = 24, STEP = 16 }; /* the sizes that glibc gives out without waste */

void *heap_alloc(struct small_block_cache *h, size_t size)
{
    size_t kind = size > SMALLEST ? (size - SMALLEST + STEP - 1) / STEP : 0;

    return kind < HEAP_SIZES ? mem_cache_take(&h->caches_by_size[kind], SMALLEST + kind * STEP)
                             : mem_alloc(size);
}

void heap_free(struct small_block_cache *h, void *block)
{
    size_t kind = block ? (mem_capacity(block) - SMALLEST) / STEP : HEAP_SIZES;

    if (kind < HEAP_SIZES) {
        mem_cache_return_block(&h->caches_by_size[kind], block);
    } else {
        mem_free(block);
    }
}

void *heap_realloc(struct small_block_cache *h, void *block, size_t size)
{
    if (block && size <= mem_capacity(block)) {
        return block;
    }
    void *larger = heap_alloc(h, size);
    if (block) {
        memcpy(larger, block, mem_capacity(block));
    }
    heap_free(h, block);
    return larger;
}

void heap_done(struct small_block_cache *h)
{
    for (size_t kind = 0; kind < HEAP_SIZES; kind++) {
        mem_cache_done(&h->caches_by_size[kind]);
    }
}

void fifo_put(struct small_block_cache *h, struct fifo *f, const uint8_t *data, size_t size)
{
    size_t begin = f->block ? (size_t)(f->data - f->block) : 0;

    if (!f->block || begin + f->size + size > mem_capacity(f->block)) {
        uint8_t *larger = heap_alloc(h, f->size + f->size / 2 + size);

        if (f->block) {
            memcpy(larger, f->data, f->size);
        }
        heap_free(h, f->block);
        f->data = f->block = larger;
        begin = 0;
    }
    memcpy(f->block + begin + f->size, data, size);
    f->size += size;
}

void fifo_drop(struct small_block_cache *h, struct fifo *f, size_t size)
{
    if (size < f->size) {
        f->data += size;
        f->size -= size;
    } else {
        heap_free(h, f->block);
        *f = (struct fifo){0};
    }
}
