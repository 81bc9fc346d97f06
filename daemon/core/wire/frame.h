/* frame.h - the outer layer of every stream: length, version, header, payload.
 *
 *   u32 length   bytes after this field: 4 + header + payload
 *   u8  version  1
 *   u8  flags    0, or FRAME_CHECKED and the CRC-7 of the seven other bytes of the head
 *   u16 header   bytes of the protobuf envelope
 *   envelope, then payload (bulk bytes that need no parsing)      all integers little-endian
 *
 * If a length is changed on the way, the receiver waits for bytes that never come. So the head
 * can have a check of its own. It finds all errors of one and two bits.
 *
 * Threads:   any.
 * Ownership: a parsed frame borrows from the input. */
#ifndef RAFTD_CORE_WIRE_FRAME_H
#define RAFTD_CORE_WIRE_FRAME_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

enum {
    FRAME_VERSION = 1,
    FRAME_CHECKED = 0x80,
    FRAME_HEAD = 8,                   /* bytes before the envelope */
    FRAME_FLAGS_AT = 5,               /* position of the flags in the head */
    FRAME_HEADER_MAX = 65535,         /* bytes of an envelope */
    FRAME_PEER_MAX = 8 * 1024 * 1024, /* bytes of a whole frame */
    FRAME_HELLO_MAX = 4 * 1024,
    FRAME_ADMIN_MAX = 2 * 1024 * 1024 + 64 * 1024, /* more than any valid request needs */
    /* A reply can be longer, because JSON may write each byte of a 1 MiB value as six (\u0001). */
    FRAME_ADMIN_REPLY_MAX = 7 * 1024 * 1024,
};

struct frame {
    uint8_t flags;
    const uint8_t *header;
    uint16_t header_size;
    const uint8_t *payload;
    size_t payload_size;
    size_t total_size; /* size of the whole frame */
};

/* Parses the frame at the start of `data` into `out`. Returns:
 * - 1 if the frame is complete.
 * - 0 if it is incomplete. `*need` gets the size of the whole frame, or 0 if that is not known yet.
 *   `need` may be NULL.
 * - -RD_ETOO_LARGE if it is longer than `frame_max`, as soon as the length has arrived.
 * - -RD_EPROTOCOL if the version, the flags or the lengths are invalid.
 * - -RD_ECORRUPT if the head has a checksum that does not match. */
int frame_parse(const uint8_t *data, size_t size, size_t frame_max, struct frame *out,
                size_t *need);

/* Starts a frame: reserves its head in `out`, and returns its position. The caller then appends the
 * envelope, calls frame_header_end(), appends the payload, and calls frame_end(). */
size_t frame_begin(struct buf *out);
void frame_header_end(struct buf *out, size_t at);
void frame_end(struct buf *out, size_t at);

/* Adds the CRC-7 to the head of a complete frame. Use it only for peers that support this check. */
void frame_add_head_crc(uint8_t *frame);

#endif
