/* grpc_codec.h - the messages of gRPC as bytes. A *parcel* is one on its way to a client, with its
 * prefix. A large one is encoded only as far as it is read. Threads: that of the heap. */
#ifndef RAFTD_PORTS_API_GRPC_CODEC_H
#define RAFTD_PORTS_API_GRPC_CODEC_H

#include "core/call/heap.h"
#include "core/etcd/etcd.h"
#include "ports/api/json.h"

enum {
    GRPC_PREFIX = 5,           /* bytes: whether it is compressed, and its size */
    GRPC_PIECE_MAX = 16 << 10, /* a larger message is encoded in pieces */
};

struct parcel {
    STAILQ_ENTRY(parcel) link;
    size_t memory;       /* that it takes, without the records */
    size_t left;         /* bytes that have not been read */
    struct cursor ready; /* the next of them */
    struct walk *walk;   /* NULL: `ready` has all */
};

/* `size` is the packed size. A large message takes `parts`, which has all but its outermost struct. */
struct parcel *parcel_new(struct heap *heap, const ProtobufCMessage *message, uint32_t size,
                          struct pool *parts);
size_t parcel_read(struct parcel *p, uint8_t *to, size_t room); /* returns how many */
void parcel_free(struct heap *heap, struct parcel *p);

/* ---- Reads a request of etcd.proto from the bytes of a stranger. Threads: any ---- */

/* The message lies in `pool`. It has the limits of JSON, and its enums have known values. NULL: it
 * is refused, and `error` has a static text. */
void *grpc_decode(const uint8_t *data, size_t size, const ProtobufCMessageDescriptor *type,
                  struct pool *pool, struct call_error *error);

#endif
