#include "call/pool.h"

#include "base/mem.h"

void *pool_keep(struct pool *p, void *block)
{
    p->blocks = mem_grow(p->blocks, p->count, &p->capacity, sizeof block);
    p->blocks[p->count++] = block;
    return block;
}

void *pool_array(struct pool *p, size_t count, size_t size)
{
    return pool_keep(p, mem_zalloc(count * size));
}

void *pool_list(struct pool *p, size_t count)
{
    return pool_array(p, count, sizeof(void *));
}

char *pool_text(struct pool *p, const char *text)
{
    return pool_keep(p, mem_strdup(text));
}

void pool_done(struct pool *p)
{
    for (uint32_t i = 0; i < p->count; i++) {
        mem_free(p->blocks[i]);
    }
    mem_free(p->blocks);
    *p = (struct pool){0};
}
