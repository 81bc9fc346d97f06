/* grpc_codec.h - encodes and decodes the messages of gRPC. A struct grpc_outgoing is an outgoing
 * message with its prefix. A large one is encoded only as far as it is read. Threads: that of the
 * heap. */
#ifndef RAFTD_PORTS_API_GRPC_CODEC_H
#define RAFTD_PORTS_API_GRPC_CODEC_H

#include "core/call/heap.h"
#include "core/etcd/etcd.h"
#include "ports/api/json.h"

enum {
    GRPC_PREFIX = 5,           /* bytes before a message: the compression flag and the size */
    GRPC_PIECE_MAX = 16 << 10, /* a larger message is encoded in pieces */
};

struct grpc_outgoing {
    STAILQ_ENTRY(grpc_outgoing) link;
    size_t memory_bytes;                         /* bytes that it occupies, without the records */
    size_t unsent_bytes;                         /* bytes that have not been read */
    struct cursor encoded_bytes;                 /* the next bytes, which are already encoded */
    struct piecewise_encoder *piecewise_encoder; /* NULL if `encoded_bytes` has the whole message */
};

/* Creates an outgoing message whose packed size is `size`. A large message takes ownership of the
 * pool `parts`, which holds all of it but its outermost struct. */
struct grpc_outgoing *grpc_outgoing_new(struct small_block_cache *heap,
                                        const ProtobufCMessage *message, uint32_t size,
                                        struct pool *parts);
/* Copies up to `room` further bytes of the encoded message to `to`, and returns their number. */
size_t grpc_outgoing_read(struct grpc_outgoing *p, uint8_t *to, size_t room);
void grpc_outgoing_free(struct small_block_cache *heap, struct grpc_outgoing *p);

/* ---- Decodes a request of etcd.proto from untrusted bytes. Threads: any ---- */

/* Decodes a request, and returns the message, which is allocated in `pool`. It enforces the same
 * limits as for JSON, and known values for enums. Returns NULL if the request is refused, with a
 * static text in `error`. */
void *grpc_decode(const uint8_t *data, size_t size, const ProtobufCMessageDescriptor *type,
                  struct pool *pool, struct call_error *error);

#endif
