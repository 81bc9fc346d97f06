/* In place of base/mem.c: all memory is in the world, and arrays grow in small steps. */
#include <string.h>

#include "explore.h"

struct block { /* before its bytes */
    uint32_t units, next;
};

void *mem_alloc(size_t size)
{
    const uint32_t units = (uint32_t)((size + sizeof(struct block) - 1) / HEAP_UNIT + 1);

    rd_assert(units < HEAP_SIZES && w.top + units * HEAP_UNIT <= HEAP_BYTES);
    if (w.freed[units]) {
        struct block *bytes = (void *)(w.heap + w.freed[units]);

        w.freed[units] = bytes[-1].next;
        return bytes;
    }
    struct block *b = (void *)(w.heap + w.top);
    b->units = units;
    w.top += units * HEAP_UNIT;
    return b + 1;
}

void mem_free(void *p)
{
    if (p) {
        struct block *b = (struct block *)p - 1;

        b->next = w.freed[b->units];
        w.freed[b->units] = (uint32_t)((char *)p - w.heap);
    }
}

void *mem_zalloc(size_t size)
{
    return memset(mem_alloc(size), 0, size);
}

void *mem_dup(const void *p, size_t size)
{
    return memcpy(mem_alloc(size), p, size);
}

/* A block that grows also gets the bytes behind it, which do no harm. */
char *mem_strdup(const char *s)
{
    return mem_dup(s, strlen(s) + 1);
}

void *mem_realloc(void *p, size_t size)
{
    void *moved = p ? memmove(mem_alloc(size), p, size) : mem_alloc(size);

    mem_free(p);
    return moved;
}

void *mem_grow(void *items, uint32_t count, uint32_t *capacity, size_t item_size)
{
    return count < *capacity ? items : mem_realloc(items, (*capacity = 2 * count + 2) * item_size);
}

struct blob *blob_new(size_t size)
{
    struct blob *b = mem_alloc(sizeof *b + size);

    b->size = (uint32_t)size;
    return b;
}

struct blob *blob_copy(const void *data, size_t size)
{
    struct blob *b = blob_new(size);

    memcpy(b->data, data, size);
    return b;
}

/* A schedule has few payloads, so they stay. */
struct blob *blob_ref(struct blob *b)
{
    return b;
}

void blob_unref(struct blob *b)
{
    (void)b;
}
