#include "api/heap.h"

#include <string.h>

enum { SMALLEST = 64 };

struct head {
    size_t capacity;
    size_t kind; /* the index in `sizes`; HEAP_SIZES: the block is larger */
};

static size_t capacity_of(const void *block)
{
    return block ? ((const struct head *)block - 1)->capacity : 0;
}

void *heap_alloc(struct heap *h, size_t size)
{
    size_t kind = 0, whole = sizeof(struct head) + size;

    while (kind < HEAP_SIZES && (size_t)SMALLEST << kind < whole) {
        kind++;
    }
    whole = kind < HEAP_SIZES ? (size_t)SMALLEST << kind : whole;
    struct head *head =
        kind < HEAP_SIZES ? mem_cache_take(&h->sizes[kind], whole) : mem_alloc(whole);
    *head = (struct head){whole - sizeof *head, kind};
    return head + 1;
}

void heap_free(struct heap *h, void *block)
{
    if (!block) {
        return;
    }
    struct head *head = (struct head *)block - 1;
    if (head->kind < HEAP_SIZES) {
        mem_cache_give(&h->sizes[head->kind], head);
    } else {
        mem_free(head);
    }
}

void *heap_realloc(struct heap *h, void *block, size_t size)
{
    if (block && size <= capacity_of(block)) {
        return block;
    }
    void *larger = heap_alloc(h, size);
    if (block) {
        memcpy(larger, block, capacity_of(block));
    }
    heap_free(h, block);
    return larger;
}

void heap_done(struct heap *h)
{
    for (size_t kind = 0; kind < HEAP_SIZES; kind++) {
        mem_cache_done(&h->sizes[kind]);
    }
}

void fifo_put(struct heap *h, struct fifo *f, const uint8_t *data, size_t size)
{
    size_t begin = f->block ? (size_t)(f->data - f->block) : 0;

    if (!f->block || begin + f->size + size > capacity_of(f->block)) {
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

void fifo_drop(struct heap *h, struct fifo *f, size_t size)
{
    if (size < f->size) {
        f->data += size;
        f->size -= size;
    } else {
        heap_free(h, f->block);
        *f = (struct fifo){0};
    }
}
