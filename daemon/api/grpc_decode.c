/* protobuf-c checks neither the depth, nor the number of values, nor the range of enums. So the bytes
 * are checked before it gets them. */
#include "api/grpc_decode.h"

#include <string.h>

#include "base/err.h"

enum { VARINT_BITS = 7, VARINT_MORE = 0x80, TYPE_BITS = 3 };

static const char broken[] = "raftd: the request is not a protobuf message of this call";
static const char too_many[] = "";

struct value {
    uint64_t number;     /* of a varint */
    struct cursor bytes; /* after a length */
    ProtobufCWireType type;
};

static uint64_t read_varint(struct cursor *c)
{
    uint64_t number = 0;

    for (unsigned shift = 0; shift < 64; shift += VARINT_BITS) {
        uint8_t byte = cursor_u8(c);

        number |= (uint64_t)(byte % VARINT_MORE) << shift;
        if (byte < VARINT_MORE) {
            return number;
        }
    }
    c->bad = true;
    return 0;
}

static struct value read_value(struct cursor *c, uint64_t tag)
{
    struct value v = {.type = (ProtobufCWireType)(tag % (1U << TYPE_BITS))};

    if (v.type == PROTOBUF_C_WIRE_TYPE_VARINT) {
        v.number = read_varint(c);
    } else if (v.type == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED) {
        uint64_t size = read_varint(c);

        c->bad |= size > c->left;
        v.bytes = cursor_over(cursor_bytes(c, (size_t)size), (size_t)size);
    } else if (v.type == PROTOBUF_C_WIRE_TYPE_64BIT || v.type == PROTOBUF_C_WIRE_TYPE_32BIT) {
        (void)cursor_bytes(c, v.type == PROTOBUF_C_WIRE_TYPE_64BIT ? 8 : 4);
    } else {
        c->bad = true;
    }
    return v;
}

/* These return NULL, or why the request is refused. `values` counts those of the whole request. */

static const char *check_enum(const ProtobufCFieldDescriptor *f, uint64_t number)
{
    return number <= INT32_MAX && protobuf_c_enum_descriptor_get_value(f->descriptor, (int)number)
               ? NULL
               : "raftd: the request has an unknown value of an enum";
}

static const char *check_enums(const ProtobufCFieldDescriptor *f, struct value v, uint32_t *values)
{
    const char *why = v.type == PROTOBUF_C_WIRE_TYPE_VARINT ? check_enum(f, v.number) : NULL;

    while (!why && v.bytes.left > 0) {
        why = check_enum(f, read_varint(&v.bytes));
        why = v.bytes.bad ? broken : ++*values > TRANSCODE_VALUES_MAX ? too_many : why;
    }
    return why;
}

/* protobuf-c would merge the two, and copy all of the first one for that. */
static bool is_repeated_wrongly(const ProtobufCMessageDescriptor *type,
                                const ProtobufCFieldDescriptor *f, uint64_t *seen)
{
    uint64_t before = *seen;

    *seen |= UINT64_C(1) << (size_t)(f - type->fields);
    return f->label != PROTOBUF_C_LABEL_REPEATED && *seen == before;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most TRANSCODE_DEPTH_MAX levels */
static const char *check(struct cursor c, const ProtobufCMessageDescriptor *type, unsigned depth,
                         uint32_t *values)
{
    const char *why =
        depth > TRANSCODE_DEPTH_MAX ? "raftd: the request is nested too deeply" : NULL;
    uint64_t seen = 0;

    while (!why && c.left > 0) {
        uint64_t tag = read_varint(&c);
        const struct value v = read_value(&c, tag);
        const ProtobufCFieldDescriptor *f =
            protobuf_c_message_descriptor_get_field(type, (unsigned)(tag >> TYPE_BITS));

        if (c.bad || tag > UINT32_MAX) {
            why = broken;
        } else if (++*values > TRANSCODE_VALUES_MAX) {
            why = too_many;
        } else if (f && f->type == PROTOBUF_C_TYPE_ENUM) {
            why = check_enums(f, v, values);
        } else if (f && f->type == PROTOBUF_C_TYPE_STRING) {
            why = v.bytes.left && memchr(v.bytes.data, 0, v.bytes.left) ? broken : NULL;
        } else if (f && f->type == PROTOBUF_C_TYPE_MESSAGE) {
            why = is_repeated_wrongly(type, f, &seen)
                      ? broken
                      : check(v.bytes, f->descriptor, depth + 1, values);
        }
    }
    return why;
}

static void *from_pool(void *pool, size_t size)
{
    return pool_alloc(pool, size);
}

static void stay_in_pool(void *pool, void *part)
{
    (void)pool;
    (void)part;
}

void *grpc_decode(const uint8_t *data, size_t size, const ProtobufCMessageDescriptor *type,
                  struct pool *pool, struct call_error *error)
{
    ProtobufCAllocator allocator = {from_pool, stay_in_pool, pool};
    uint32_t values = 0;
    const char *why = check(cursor_over(data, size), type, 0, &values);
    void *message = why ? NULL : protobuf_c_message_unpack(type, &allocator, size, data);

    if (why == too_many) {
        *error = etcd_error(ETCD_TOO_LARGE);
    } else if (!message) {
        *error = (struct call_error){
            .code = -RD_EINVALID, .why = why ? why : broken, .detail = ETCD_MALFORMED};
    }
    return message;
}
