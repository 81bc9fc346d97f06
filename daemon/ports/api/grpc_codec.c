#include "ports/api/grpc_codec.h"

#include <endian.h>
#include <string.h>

#include "base/check.h"
#include "base/err.h"
#include "base/minmax.h"

enum { VARINT_BITS = 7, VARINT_MORE = 0x80, TYPE_BITS = 3, HEADER_MAX = 16 };

/* ---- Encoding. protobuf allows the fields of a message in any order. So protobuf-c packs the
 * small fields of a large message first. Its *parts* follow one by one: the inner messages, and
 * long values ---- */

typedef const ProtobufCFieldDescriptor field;

struct encode_level { /* a message of which only some parts are encoded */
    struct encode_level *outer;
    ProtobufCMessage *copy;
    field *next; /* the field of the next part, or an earlier field */
    size_t index;
};

struct encode_walk {
    struct pool pool;
    struct encode_level *level;
    struct cursor then; /* the bytes that follow the parcel's `ready` */
    uint8_t piece[HEADER_MAX + GRPC_PIECE_MAX];
};

static void *at(ProtobufCMessage *m, unsigned offset)
{
    return (uint8_t *)m + offset;
}

static size_t count_parts(ProtobufCMessage *m, field *f)
{
    if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF &&
        *(uint32_t *)at(m, f->quantifier_offset) != f->id) {
        return 0;
    }
    if (f->label == PROTOBUF_C_LABEL_REPEATED) {
        return f->type == PROTOBUF_C_TYPE_MESSAGE ? *(size_t *)at(m, f->quantifier_offset) : 0;
    }
    if (f->type == PROTOBUF_C_TYPE_BYTES) {
        return ((ProtobufCBinaryData *)at(m, f->offset))->len > GRPC_PIECE_MAX;
    }
    return f->type == PROTOBUF_C_TYPE_MESSAGE && *(void **)at(m, f->offset);
}

static void remove_parts(ProtobufCMessage *m, field *f)
{
    if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        *(uint32_t *)at(m, f->quantifier_offset) = 0;
    } else if (f->label == PROTOBUF_C_LABEL_REPEATED) {
        *(size_t *)at(m, f->quantifier_offset) = 0;
    } else if (f->type == PROTOBUF_C_TYPE_BYTES) {
        ((ProtobufCBinaryData *)at(m, f->offset))->len = 0;
    } else {
        *(void **)at(m, f->offset) = NULL;
    }
}

static void enter(struct encode_walk *w, const ProtobufCMessage *m)
{
    field *fields = m->descriptor->fields;
    struct encode_level *level = pool_alloc(&w->pool, sizeof *level);
    ProtobufCMessage *bare = pool_dup(&w->pool, m, m->descriptor->sizeof_message);

    *level = (struct encode_level){w->level, pool_dup(&w->pool, m, m->descriptor->sizeof_message),
                                   fields, 0};
    w->level = level;
    for (field *f = fields; f < fields + m->descriptor->n_fields; f++) {
        if (count_parts(bare, f) > 0) {
            remove_parts(bare, f);
        }
    }
    uint8_t *bytes = pool_alloc(&w->pool, protobuf_c_message_get_packed_size(bare));
    w->then = cursor_over(bytes, protobuf_c_message_pack(bare, bytes));
}

static uint8_t *put_varint(uint8_t *to, size_t number)
{
    for (; number >= VARINT_MORE; number >>= VARINT_BITS) {
        *to++ = (uint8_t)(number | VARINT_MORE);
    }
    *to = (uint8_t)number;
    return to + 1;
}

static uint8_t *put_header(uint8_t *to, field *f, size_t size)
{
    return put_varint(put_varint(to, f->id << TYPE_BITS | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED),
                      size);
}

/* Moves to the next part to encode, and returns the nesting level that has it. Such a part exists
 * as long as bytes are left. */
static struct encode_level *advance(struct encode_walk *w)
{
    for (;;) {
        struct encode_level *l = w->level;

        rd_assert(l);
        if (l->next == l->copy->descriptor->fields + l->copy->descriptor->n_fields) {
            w->level = l->outer;
        } else if (l->index < count_parts(l->copy, l->next)) {
            return l;
        } else {
            l->next++;
            l->index = 0;
        }
    }
}

/* Encodes the next part, or only its header if it is large, into `w->piece`. Returns the end of
 * these bytes. */
static uint8_t *encode_part(struct encode_walk *w)
{
    struct encode_level *l = advance(w);
    field *f = l->next;
    void *member = at(l->copy, f->offset);
    size_t index = l->index++;

    if (f->type == PROTOBUF_C_TYPE_BYTES) {
        const ProtobufCBinaryData *value = member;

        w->then = cursor_over(value->data, value->len);
        return put_header(w->piece, f, value->len);
    }
    const ProtobufCMessage *inner = f->label == PROTOBUF_C_LABEL_REPEATED
                                        ? (*(ProtobufCMessage ***)member)[index]
                                        : *(ProtobufCMessage **)member;
    size_t size = protobuf_c_message_get_packed_size(inner);
    uint8_t *end = put_header(w->piece, f, size);
    if (size <= GRPC_PIECE_MAX) {
        return end + protobuf_c_message_pack(inner, end);
    }
    enter(w, inner);
    return end;
}

static struct cursor next_bytes(struct encode_walk *w)
{
    const struct cursor then = w->then;

    w->then.left = 0;
    return then.left ? then : cursor_over(w->piece, (size_t)(encode_part(w) - w->piece));
}

struct grpc_outgoing *grpc_outgoing_new(struct heap *heap, const ProtobufCMessage *message,
                                        uint32_t size, struct pool *parts)
{
    size_t ready = GRPC_PREFIX + (size <= GRPC_PIECE_MAX ? size : 0);
    struct grpc_outgoing *p = heap_alloc(heap, sizeof *p + ready);
    uint8_t *bytes = (uint8_t *)(p + 1);
    uint32_t big_endian = htobe32(size);

    *p = (struct grpc_outgoing){.memory = sizeof *p + ready,
                                .left = (size_t)GRPC_PREFIX + size,
                                .ready = cursor_over(bytes, ready)};
    bytes[0] = 0;
    memcpy(bytes + 1, &big_endian, sizeof big_endian);
    if (size <= GRPC_PIECE_MAX) {
        (void)protobuf_c_message_pack(message, bytes + GRPC_PREFIX);
        return p;
    }
    p->walk = pool_alloc(parts, sizeof *p->walk);
    p->walk->pool = pool_take(parts);
    p->walk->pool.spare = NULL; /* the pool may outlive the engine */
    p->walk->level = NULL;
    enter(p->walk, message);
    p->memory += p->walk->pool.size;
    return p;
}

size_t grpc_outgoing_read(struct grpc_outgoing *p, uint8_t *to, size_t room)
{
    size_t wanted = min_u64(room, p->left);

    for (size_t done = 0, size; done < wanted; done += size) {
        p->ready = p->ready.left ? p->ready : next_bytes(p->walk);
        size = min_u64(p->ready.left, wanted - done);
        memcpy(to + done, cursor_bytes(&p->ready, size), size);
    }
    p->left -= wanted;
    return wanted;
}

void grpc_outgoing_free(struct heap *heap, struct grpc_outgoing *p)
{
    if (p->walk) {
        pool_done(&p->walk->pool);
    }
    heap_free(heap, p);
}

/* ---- Decoding. protobuf-c checks neither the depth, nor the number of values, nor the range of
 * enums. So the bytes are checked before it gets them ---- */

static const char broken[] = "raftd: the request is not a protobuf message of this call";
static const char too_many[] = "";

struct value {
    uint64_t number;     /* of a varint */
    struct cursor bytes; /* of a length-prefixed value */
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

/* Returns NULL if `number` is a value of the field's enum, and otherwise why the request is
 * refused. */

static const char *check_enum(const ProtobufCFieldDescriptor *f, uint64_t number)
{
    return number <= INT32_MAX && protobuf_c_enum_descriptor_get_value(f->descriptor, (int)number)
               ? NULL
               : "raftd: the request has an unknown value of an enum";
}

/* Checks a single or packed enum field. Returns NULL, or why the request is refused. `values`
 * counts the values of the whole request. */
static const char *check_enums(const ProtobufCFieldDescriptor *f, struct value v, uint32_t *values)
{
    const char *why = v.type == PROTOBUF_C_WIRE_TYPE_VARINT ? check_enum(f, v.number) : NULL;

    while (!why && v.bytes.left > 0) {
        why = check_enum(f, read_varint(&v.bytes));
        if (v.bytes.bad) {
            why = broken;
        } else if (++*values > TRANSCODE_VALUES_MAX) {
            why = too_many;
        }
    }
    return why;
}

/* Records the field in `seen`, and returns true if a field that is not repeated occurs for the
 * second time. protobuf-c would merge the two messages, and copy all of the first one for that. */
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
