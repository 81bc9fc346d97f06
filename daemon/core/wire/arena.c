#include "core/wire/arena.h"

#include "base/mem.h"
#include "base/minmax.h"

enum { CAP_FLOOR = 64 * 1024, CAP_FACTOR = 16, CAP_MAX = 8 * 1024 * 1024 };

struct arena_chunk {
    struct arena_chunk *next;
    alignas(ARENA_ALIGN) uint8_t bytes[];
};

size_t arena_size_limit(size_t envelope_size)
{
    if (envelope_size > (CAP_MAX - CAP_FLOOR) / CAP_FACTOR) {
        return CAP_MAX;
    }
    return CAP_FLOOR + CAP_FACTOR * envelope_size;
}

/* Adds a chunk of at least `size` bytes to the arena. Returns false if that would exceed its
 * budget. */
static bool arena_grow(struct arena *a, size_t size)
{
    size_t want = max_u64(size, ARENA_CHUNK);

    if (want > a->heap_bytes_left) {
        want = size; /* near the cap: only as much as needed */
    }
    if (want > a->heap_bytes_left) {
        return false;
    }
    struct arena_chunk *chunk = mem_alloc(sizeof *chunk + want);
    chunk->next = a->chunks;
    a->chunks = chunk;
    a->next_free = chunk->bytes;
    a->free_bytes = want;
    a->heap_bytes_left -= want;
    return true;
}

static void *arena_alloc(void *data, size_t size)
{
    struct arena *a = data;

    if (size > CAP_MAX) {
        return NULL;
    }
    size = (size + ARENA_ALIGN - 1) / ARENA_ALIGN * ARENA_ALIGN;
    if (size > a->free_bytes && !arena_grow(a, size)) {
        return NULL;
    }
    void *p = a->next_free;
    a->next_free += size;
    a->free_bytes -= size;
    return p;
}

static void arena_free_noop(void *data, void *p)
{
    (void)data; /* arena_done() frees everything */
    (void)p;
}

void arena_init(struct arena *a, size_t cap)
{
    a->allocator = (ProtobufCAllocator){arena_alloc, arena_free_noop, a};
    a->next_free = a->inline_block;
    a->free_bytes = cap < ARENA_FIRST ? cap / ARENA_ALIGN * ARENA_ALIGN : ARENA_FIRST;
    a->heap_bytes_left = cap - a->free_bytes;
    a->chunks = NULL;
}

void arena_done(struct arena *a)
{
    while (a->chunks) {
        struct arena_chunk *next = a->chunks->next;
        mem_free(a->chunks);
        a->chunks = next;
    }
}

void *arena_unpack_protobuf(struct arena *a, const ProtobufCMessageDescriptor *descriptor,
                            const struct frame *frame)
{
    return protobuf_c_message_unpack(descriptor, &a->allocator, frame->header_size, frame->header);
}
