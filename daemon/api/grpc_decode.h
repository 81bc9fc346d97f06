/* grpc_decode.h - reads a request of etcd.proto from the bytes of a stranger. Threads: any. */
#ifndef RAFTD_API_GRPC_DECODE_H
#define RAFTD_API_GRPC_DECODE_H

#include "api/json.h"

/* The message lies in `pool`. It has the limits of JSON, and its enums have known values. NULL: it
 * is refused, and `error` has a static text. */
void *grpc_decode(const uint8_t *data, size_t size, const ProtobufCMessageDescriptor *type,
                  struct pool *pool, struct call_error *error);

#endif
