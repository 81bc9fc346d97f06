/* arena.h - memory for one unpacked envelope: allocations up to a cap, freed all at once.
 *
 * protobuf-c has no limit for unpacking, and two bytes of input can become a whole submessage.
 * The cap is 64 KiB + 16 times the size of the envelope, at most 8 MiB. Above it an allocation
 * returns NULL and unpacking fails. Most envelopes fit the first block. It is part of the arena,
 * so it is on the caller's stack.
 *
 * For the files of this directory only. Threads: one arena, one thread. */
#ifndef RAFTD_CORE_WIRE_ARENA_H
#define RAFTD_CORE_WIRE_ARENA_H

#include <stddef.h>
#include <stdint.h>

#include <protobuf-c/protobuf-c.h>

#include "core/wire/frame.h"

enum { ARENA_ALIGN = 16, ARENA_FIRST = 8 * 1024, ARENA_CHUNK = 64 * 1024 };

struct arena_chunk;

struct arena {
    ProtobufCAllocator allocator; /* it points to the arena, so an arena must not move */
    uint8_t *at;
    size_t left;   /* bytes free at `at` */
    size_t budget; /* bytes that may still be allocated on the heap */
    struct arena_chunk *chunks;
    alignas(ARENA_ALIGN) uint8_t first[ARENA_FIRST];
};

/* The cap for unpacking an envelope of this size. */
size_t arena_cap(size_t envelope_size);

void arena_init(struct arena *a, size_t cap);
void arena_done(struct arena *a); /* frees everything that was unpacked */

/* Unpacks the frame's envelope. The message is valid until arena_done(). NULL: malformed, or
 * above the cap. */
void *arena_unpack(struct arena *a, const ProtobufCMessageDescriptor *descriptor,
                   const struct frame *frame);

#endif
