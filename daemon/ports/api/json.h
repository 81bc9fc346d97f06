/* json.h - converts between protobuf messages and JSON, by their descriptors. It knows the types
 * that etcd.proto uses.
 *
 * In: fields have their proto name or its lowerCamel form. Numbers are strings or numbers, bytes
 * are base64, enums are names or numbers. Unknown fields and `null` are ignored.
 *
 * Out: fields have their proto names, in the order of their numbers. Numbers are strings. Values
 * that are 0, false or empty are left out, except the member of a oneof.
 *
 * Threads: any. */
#ifndef RAFTD_PORTS_API_JSON_H
#define RAFTD_PORTS_API_JSON_H

#include "base/buf.h"
#include "core/etcd/etcd.h"

enum {
    TRANSCODE_DEPTH_MAX = 16,     /* levels of messages below a request */
    TRANSCODE_VALUES_MAX = 32768, /* per body; each needs far more memory than its text */
    TRANSCODE_LEVELS = TRANSCODE_DEPTH_MAX + 2, /* the innermost answer has a header and keys */
};

struct parsed_messages {
    struct pool pool; /* owns the messages and `items` */
    void **items;
    uint32_t count;
};

/* Parses 1 to `count_max` JSON objects into messages in `out`, which must be empty. An empty body
 * is one empty message. Returns 0, -RD_ETOO_LARGE, or -RD_EINVALID with a sentence appended to
 * `why`. The caller frees `out->pool` in each case. */
int transcode_from_json(struct cursor text, const ProtobufCMessageDescriptor *type,
                        uint32_t count_max, struct parsed_messages *out, struct buf *why);
/* Returns the size of the message as JSON, in bytes. */
size_t transcode_json_size(const ProtobufCMessage *message);
/* Returns how many bytes one value of the field occupies in the C struct. */
size_t transcode_c_value_size(const ProtobufCFieldDescriptor *f);

struct transcoder { /* writes a message in pieces */
    struct transcoder_position {
        const ProtobufCMessage *message;
        unsigned field_index;
        size_t item_index;
    } stack[TRANSCODE_LEVELS];
    uint32_t depth;
    char next_punctuation;         /* punctuation before the next value; may be 0 */
    struct cursor unwritten_value; /* the rest of a long value */
    bool only_measures_size;       /* base64 is not written, but only counted in `measured_size` */
    size_t measured_size;
};

/* Prepares `t` for writing `message` as JSON. The message must outlive the writing. */
void transcoder_begin(struct transcoder *t, const ProtobufCMessage *message);
/* Appends more of the message's JSON until `out` has `room` bytes, or up to about 16 KiB more.
 * Returns true if the message is complete. */
bool transcoder_write(struct transcoder *t, struct buf *out, size_t room);

#endif
