/* json.h - protobuf messages as JSON, by their descriptors. It knows the types that etcd.proto uses.
 *
 * In:  fields have their proto name or its lowerCamel form. Numbers are strings or numbers, bytes
 *      are base64, enums are names or numbers. Unknown fields and `null` are ignored.
 * Out: fields have their proto names, in the order of their numbers. Numbers are strings. Values
 *      that are 0, false or empty are left out, except the member of a oneof.
 *
 * Threads: any. */
#ifndef RAFTD_API_JSON_H
#define RAFTD_API_JSON_H

#include "base/buf.h"
#include "etcd/etcd.h"

enum {
    TRANSCODE_DEPTH_MAX = 16,     /* levels of messages below a request */
    TRANSCODE_VALUES_MAX = 32768, /* in one body: each takes far more memory than it has bytes */
};

struct messages {
    struct pool pool; /* owns all of it */
    void **items;
    uint32_t count;
};

/* Reads 1 to `count_max` messages. An empty body is one empty message. 0, -RD_ETOO_LARGE, or
 * -RD_EINVALID with a sentence appended to `why`. Free `out->pool` in each case. */
int transcode_in(const char *text, size_t size, const ProtobufCMessageDescriptor *type,
                 uint32_t count_max, struct messages *out, struct buf *why);
void transcode_out(const ProtobufCMessage *message, struct buf *out); /* appends */

#endif
