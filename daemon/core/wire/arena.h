/* arena.h - a bounded allocator for unpacking one protobuf envelope. All memory is freed at once.
 *
 * protobuf-c does not limit the memory for unpacking, and two bytes of input can become a whole
 * submessage. The arena's cap is 64 KiB plus 16 times the size of the envelope, and at most 8 MiB.
 * Above the cap, an allocation returns NULL and unpacking fails. Most envelopes fit into the first
 * block, which is part of the struct and therefore on the caller's stack.
 *
 * For the files of this directory only. Threads: one thread for each arena. */
#ifndef RAFTD_CORE_WIRE_ARENA_H
#define RAFTD_CORE_WIRE_ARENA_H

#include <stddef.h>
#include <stdint.h>

#include <protobuf-c/protobuf-c.h>

#include "core/wire/frame.h"

enum { ARENA_ALIGN = 16, ARENA_FIRST = 8 * 1024, ARENA_CHUNK = 64 * 1024 };

struct arena_chunk;

struct arena {
    ProtobufCAllocator allocator; /* points to the arena, so an arena must not be moved */
    uint8_t *next_free;
    size_t free_bytes;      /* bytes free at `next_free` */
    size_t heap_bytes_left; /* bytes that may still be allocated on the heap */
    struct arena_chunk *chunks;
    alignas(ARENA_ALIGN) uint8_t inline_block[ARENA_FIRST];
};

/* Returns how many bytes may be allocated to unpack an envelope of this size. */
size_t arena_size_limit(size_t envelope_size);

void arena_init(struct arena *a, size_t cap);
void arena_done(struct arena *a); /* frees everything that was unpacked */

/* Unpacks the frame's protobuf envelope into the arena. The message is valid until arena_done().
 * Returns NULL if the envelope is malformed or needs more memory than the cap. */
void *arena_unpack_protobuf(struct arena *a, const ProtobufCMessageDescriptor *descriptor,
                            const struct frame *frame);

#endif
