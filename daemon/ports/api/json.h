/* json.h - protobuf messages as JSON, by their descriptors. It knows the types that etcd.proto uses.
 *
 * In:  fields have their proto name or its lowerCamel form. Numbers are strings or numbers, bytes
 *      are base64, enums are names or numbers. Unknown fields and `null` are ignored.
 * Out: fields have their proto names, in the order of their numbers. Numbers are strings. Values
 *      that are 0, false or empty are left out, except the member of a oneof.
 *
 * Threads: any. */
#ifndef RAFTD_PORTS_API_JSON_H
#define RAFTD_PORTS_API_JSON_H

#include "base/buf.h"
#include "core/etcd/etcd.h"

enum {
    TRANSCODE_DEPTH_MAX = 16,     /* levels of messages below a request */
    TRANSCODE_VALUES_MAX = 32768, /* in one body: each takes far more memory than it has bytes */
    TRANSCODE_LEVELS = TRANSCODE_DEPTH_MAX + 2, /* the innermost answer has a header and keys */
};

struct messages {
    struct pool pool; /* owns all of it */
    void **items;
    uint32_t count;
};

/* Reads 1 to `count_max` messages into `out`, which is empty. An empty body is one empty message. 0,
 * -RD_ETOO_LARGE, or -RD_EINVALID with a sentence appended to `why`. Free `out->pool` in each case. */
int transcode_in(struct cursor text, const ProtobufCMessageDescriptor *type, uint32_t count_max,
                 struct messages *out, struct buf *why);
size_t transcode_size(const ProtobufCMessage *message);      /* as JSON */
size_t transcode_size_of(const ProtobufCFieldDescriptor *f); /* of one value in memory */

struct transcoder { /* writes a message in pieces */
    struct transcoder_place {
        const ProtobufCMessage *message;
        unsigned field;
        size_t item;
    } stack[TRANSCODE_LEVELS];
    uint32_t depth;
    char sign;           /* comes before the next value; may be 0 */
    struct cursor bytes; /* the rest of a long value */
    bool only_counts;    /* it leaves out base64 */
    size_t left_out;
};

void transcoder_begin(struct transcoder *t, const ProtobufCMessage *message); /* borrows it */
/* Appends until `out` has `room` bytes, or about 16 KiB more. True: the message is complete. */
bool transcoder_write(struct transcoder *t, struct buf *out, size_t room);

#endif
