#include "base/mem.h"

#include <malloc.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/err.h"
#include "base/last_words.h"

#ifndef MEM_CACHE_BLOCKS /* 0 with AddressSanitizer, which has to see each free() */
#define MEM_CACHE_BLOCKS 1024
#endif

/* The estimate for mem_freed_bytes_estimate(). One thread may overwrite the update of another,
 * because an exact count would cost a locked instruction for each block. */
static _Atomic size_t unused;

size_t mem_freed_bytes_estimate(void)
{
    return atomic_load_explicit(&unused, memory_order_relaxed);
}

static void set_freed_bytes_estimate(size_t bytes)
{
    atomic_store_explicit(&unused, bytes, memory_order_relaxed);
}

void mem_record_freed(size_t bytes)
{
    set_freed_bytes_estimate(mem_freed_bytes_estimate() + bytes);
}

static void record_allocated(size_t bytes)
{
    const size_t before = mem_freed_bytes_estimate();

    set_freed_bytes_estimate(before > bytes ? before - bytes : 0);
}

void mem_release_to_system(void)
{
    set_freed_bytes_estimate(0);
    (void)malloc_trim(0);
}

static void *exit_if_out_of_memory(void *p, size_t size)
{
    if (!p) {
        char words[64];
        (void)snprintf(words, sizeof words, "out of memory: %zu bytes refused", size);
        last_words_print(words);
        _exit(RD_EXIT_BUG);
    }
    record_allocated(mem_capacity(p));
    return p;
}

void *mem_alloc(size_t size)
{
    return exit_if_out_of_memory(malloc(size ? size : 1), size);
}

void *mem_zalloc(size_t size)
{
    return exit_if_out_of_memory(calloc(1, size ? size : 1), size);
}

void *mem_realloc(void *p, size_t size)
{
    mem_record_freed(mem_capacity(p));
    return exit_if_out_of_memory(realloc(p, size ? size : 1), size);
}

void *mem_dup(const void *p, size_t size)
{
    void *copy = mem_alloc(size);

    if (size) {
        memcpy(copy, p, size);
    }
    return copy;
}

char *mem_strdup(const char *s)
{
    return mem_dup(s, strlen(s) + 1);
}

void *mem_grow(void *items, uint32_t count, uint32_t *capacity, size_t item_size)
{
    if (count < *capacity) {
        return items;
    }
    *capacity = *capacity ? *capacity * 2 : 16;
    return mem_realloc(items, *capacity * item_size);
}

void mem_free(void *p)
{
    mem_record_freed(mem_capacity(p));
    free(p);
}

size_t mem_capacity(void *p)
{
    return p ? malloc_usable_size(p) : 0;
}

/* The cached blocks form a list: each begins with the address of the next one. */
void *mem_cache_take(struct mem_cache *c, size_t size)
{
    void **block = c->first_free_block;

    if (!block) {
        return mem_alloc(size);
    }
    *c = (struct mem_cache){*block, c->count - 1};
    return block;
}

void mem_cache_return_block(struct mem_cache *c, void *block)
{
    if (c->count == MEM_CACHE_BLOCKS) {
        mem_free(block);
        return;
    }
    *(void **)block = c->first_free_block;
    *c = (struct mem_cache){block, c->count + 1};
}

void mem_cache_done(struct mem_cache *c)
{
    while (c->first_free_block) {
        mem_free(mem_cache_take(c, sizeof c->first_free_block));
    }
}

struct blob *blob_new(size_t size)
{
    rd_assert(size <= UINT32_MAX);
    struct blob *b = mem_alloc(sizeof *b + size);

    b->refs = 1;
    b->size = (uint32_t)size;
    return b;
}

struct blob *blob_copy(const void *data, size_t size)
{
    struct blob *b = blob_new(size);

    if (size) {
        memcpy(b->data, data, size);
    }
    return b;
}

struct blob *blob_ref(struct blob *b)
{
    if (b) {
        b->refs++;
    }
    return b;
}

void blob_unref(struct blob *b)
{
    if (!b) {
        return;
    }
    rd_assert(b->refs > 0);
    if (--b->refs == 0) {
        mem_free(b);
    }
}

struct blob *blob_take(struct blob **from)
{
    struct blob *taken = *from;

    *from = NULL;
    return taken;
}
