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

struct encode_nesting_level { /* a message of which only some parts are encoded */
    struct encode_nesting_level *outer;
    ProtobufCMessage *shallow_copy;
    field *next_field; /* the field of the next part, or an earlier field */
    size_t next_item_index;
};

struct piecewise_encoder {
    struct pool pool;
    struct encode_nesting_level *innermost_level;
    struct cursor pending_bytes; /* the bytes that follow grpc_outgoing.encoded_bytes */
    uint8_t piece_buffer[HEADER_MAX + GRPC_PIECE_MAX];
};

static void *field_at_offset(ProtobufCMessage *m, unsigned offset)
{
    return (uint8_t *)m + offset;
}

static size_t count_deferred_values(ProtobufCMessage *m, field *f)
{
    if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF &&
        *(uint32_t *)field_at_offset(m, f->quantifier_offset) != f->id) {
        return 0;
    }
    if (f->label == PROTOBUF_C_LABEL_REPEATED) {
        return f->type == PROTOBUF_C_TYPE_MESSAGE
                   ? *(size_t *)field_at_offset(m, f->quantifier_offset)
                   : 0;
    }
    if (f->type == PROTOBUF_C_TYPE_BYTES) {
        return ((ProtobufCBinaryData *)field_at_offset(m, f->offset))->len > GRPC_PIECE_MAX;
    }
    return f->type == PROTOBUF_C_TYPE_MESSAGE && *(void **)field_at_offset(m, f->offset);
}

static void clear_deferred_values(ProtobufCMessage *m, field *f)
{
    if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        *(uint32_t *)field_at_offset(m, f->quantifier_offset) = 0;
    } else if (f->label == PROTOBUF_C_LABEL_REPEATED) {
        *(size_t *)field_at_offset(m, f->quantifier_offset) = 0;
    } else if (f->type == PROTOBUF_C_TYPE_BYTES) {
        ((ProtobufCBinaryData *)field_at_offset(m, f->offset))->len = 0;
    } else {
        *(void **)field_at_offset(m, f->offset) = NULL;
    }
}

static void push_nesting_level(struct piecewise_encoder *w, const ProtobufCMessage *m)
{
    field *fields = m->descriptor->fields;
    struct encode_nesting_level *level = pool_alloc(&w->pool, sizeof *level);
    ProtobufCMessage *bare = pool_dup(&w->pool, m, m->descriptor->sizeof_message);

    *level = (struct encode_nesting_level){
        w->innermost_level, pool_dup(&w->pool, m, m->descriptor->sizeof_message), fields, 0};
    w->innermost_level = level;
    for (field *f = fields; f < fields + m->descriptor->n_fields; f++) {
        if (count_deferred_values(bare, f) > 0) {
            clear_deferred_values(bare, f);
        }
    }
    uint8_t *bytes = pool_alloc(&w->pool, protobuf_c_message_get_packed_size(bare));
    w->pending_bytes = cursor_over(bytes, protobuf_c_message_pack(bare, bytes));
}

static uint8_t *put_varint(uint8_t *to, size_t number)
{
    for (; number >= VARINT_MORE; number >>= VARINT_BITS) {
        *to++ = (uint8_t)(number | VARINT_MORE);
    }
    *to = (uint8_t)number;
    return to + 1;
}

static uint8_t *put_tag_and_length(uint8_t *to, field *f, size_t size)
{
    return put_varint(put_varint(to, f->id << TYPE_BITS | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED),
                      size);
}

/* Moves to the next part to encode, and returns the nesting level that has it. Such a part exists
 * as long as bytes are left. */
static struct encode_nesting_level *find_next_deferred_value(struct piecewise_encoder *w)
{
    for (;;) {
        struct encode_nesting_level *l = w->innermost_level;

        rd_assert(l);
        if (l->next_field ==
            l->shallow_copy->descriptor->fields + l->shallow_copy->descriptor->n_fields) {
            w->innermost_level = l->outer;
        } else if (l->next_item_index < count_deferred_values(l->shallow_copy, l->next_field)) {
            return l;
        } else {
            l->next_field++;
            l->next_item_index = 0;
        }
    }
}

/* Encodes the next part, or only its header if it is large, into `w->piece_buffer`. Returns the
 * end of these bytes. */
static uint8_t *encode_next_value(struct piecewise_encoder *w)
{
    struct encode_nesting_level *l = find_next_deferred_value(w);
    field *f = l->next_field;
    void *member = field_at_offset(l->shallow_copy, f->offset);
    size_t index = l->next_item_index++;

    if (f->type == PROTOBUF_C_TYPE_BYTES) {
        const ProtobufCBinaryData *value = member;

        w->pending_bytes = cursor_over(value->data, value->len);
        return put_tag_and_length(w->piece_buffer, f, value->len);
    }
    const ProtobufCMessage *inner = f->label == PROTOBUF_C_LABEL_REPEATED
                                        ? (*(ProtobufCMessage ***)member)[index]
                                        : *(ProtobufCMessage **)member;
    size_t size = protobuf_c_message_get_packed_size(inner);
    uint8_t *end = put_tag_and_length(w->piece_buffer, f, size);
    if (size <= GRPC_PIECE_MAX) {
        return end + protobuf_c_message_pack(inner, end);
    }
    push_nesting_level(w, inner);
    return end;
}

static struct cursor next_encoded_bytes(struct piecewise_encoder *w)
{
    const struct cursor then = w->pending_bytes;

    w->pending_bytes.left = 0;
    return then.left
               ? then
               : cursor_over(w->piece_buffer, (size_t)(encode_next_value(w) - w->piece_buffer));
}

struct grpc_outgoing *grpc_outgoing_new(struct small_block_cache *heap,
                                        const ProtobufCMessage *message, uint32_t size,
                                        struct pool *parts)
{
    size_t ready = GRPC_PREFIX + (size <= GRPC_PIECE_MAX ? size : 0);
    struct grpc_outgoing *p = heap_alloc(heap, sizeof *p + ready);
    uint8_t *bytes = (uint8_t *)(p + 1);
    uint32_t big_endian = htobe32(size);

    *p = (struct grpc_outgoing){.memory_bytes = sizeof *p + ready,
                                .unsent_bytes = (size_t)GRPC_PREFIX + size,
                                .encoded_bytes = cursor_over(bytes, ready)};
    bytes[0] = 0;
    memcpy(bytes + 1, &big_endian, sizeof big_endian);
    if (size <= GRPC_PIECE_MAX) {
        (void)protobuf_c_message_pack(message, bytes + GRPC_PREFIX);
        return p;
    }
    p->piecewise_encoder = pool_alloc(parts, sizeof *p->piecewise_encoder);
    p->piecewise_encoder->pool = pool_move_out(parts);
    p->piecewise_encoder->pool.chunk_cache = NULL; /* the pool may outlive the engine */
    p->piecewise_encoder->innermost_level = NULL;
    push_nesting_level(p->piecewise_encoder, message);
    p->memory_bytes += p->piecewise_encoder->pool.allocated_bytes;
    return p;
}

size_t grpc_outgoing_read(struct grpc_outgoing *p, uint8_t *to, size_t room)
{
    size_t wanted = min_u64(room, p->unsent_bytes);

    for (size_t done = 0, size; done < wanted; done += size) {
        p->encoded_bytes =
            p->encoded_bytes.left ? p->encoded_bytes : next_encoded_bytes(p->piecewise_encoder);
        size = min_u64(p->encoded_bytes.left, wanted - done);
        memcpy(to + done, cursor_bytes(&p->encoded_bytes, size), size);
    }
    p->unsent_bytes -= wanted;
    return wanted;
}

void grpc_outgoing_free(struct small_block_cache *heap, struct grpc_outgoing *p)
{
    if (p->piecewise_encoder) {
        pool_done(&p->piecewise_encoder->pool);
    }
    heap_free(heap, p);
}

/* ---- Decoding. protobuf-c checks neither the depth, nor the number of values, nor the range of
 * enums. So the bytes are checked before it gets them ---- */

static const char broken[] = "raftd: the request is not a protobuf message of this call";
static const char too_many[] = "";

struct wire_value {
    uint64_t varint;     /* of a varint */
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
    c->has_overrun = true;
    return 0;
}

static struct wire_value read_value(struct cursor *c, uint64_t tag)
{
    struct wire_value v = {.type = (ProtobufCWireType)(tag % (1U << TYPE_BITS))};

    if (v.type == PROTOBUF_C_WIRE_TYPE_VARINT) {
        v.varint = read_varint(c);
    } else if (v.type == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED) {
        uint64_t size = read_varint(c);

        c->has_overrun |= size > c->left;
        v.bytes = cursor_over(cursor_bytes(c, (size_t)size), (size_t)size);
    } else if (v.type == PROTOBUF_C_WIRE_TYPE_64BIT || v.type == PROTOBUF_C_WIRE_TYPE_32BIT) {
        (void)cursor_bytes(c, v.type == PROTOBUF_C_WIRE_TYPE_64BIT ? 8 : 4);
    } else {
        c->has_overrun = true;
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
static const char *check_enum_field(const ProtobufCFieldDescriptor *f, struct wire_value v,
                                    uint32_t *values)
{
    const char *why = v.type == PROTOBUF_C_WIRE_TYPE_VARINT ? check_enum(f, v.varint) : NULL;

    while (!why && v.bytes.left > 0) {
        why = check_enum(f, read_varint(&v.bytes));
        if (v.bytes.has_overrun) {
            why = broken;
        } else if (++*values > TRANSCODE_VALUES_MAX) {
            why = too_many;
        }
    }
    return why;
}

/* Records the field in `seen`, and returns true if a field that is not repeated occurs for the
 * second time. protobuf-c would merge the two messages, and copy all of the first one for that. */
static bool is_duplicate_single_field(const ProtobufCMessageDescriptor *type,
                                      const ProtobufCFieldDescriptor *f, uint64_t *seen)
{
    uint64_t before = *seen;

    *seen |= UINT64_C(1) << (size_t)(f - type->fields);
    return f->label != PROTOBUF_C_LABEL_REPEATED && *seen == before;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most TRANSCODE_DEPTH_MAX levels */
static const char *validate_wire_format(struct cursor c, const ProtobufCMessageDescriptor *type,
                                        unsigned depth, uint32_t *values)
{
    const char *why =
        depth > TRANSCODE_DEPTH_MAX ? "raftd: the request is nested too deeply" : NULL;
    uint64_t seen = 0;

    while (!why && c.left > 0) {
        uint64_t tag = read_varint(&c);
        const struct wire_value v = read_value(&c, tag);
        const ProtobufCFieldDescriptor *f =
            protobuf_c_message_descriptor_get_field(type, (unsigned)(tag >> TYPE_BITS));

        if (c.has_overrun || tag > UINT32_MAX) {
            why = broken;
        } else if (++*values > TRANSCODE_VALUES_MAX) {
            why = too_many;
        } else if (f && f->type == PROTOBUF_C_TYPE_ENUM) {
            why = check_enum_field(f, v, values);
        } else if (f && f->type == PROTOBUF_C_TYPE_STRING) {
            why = v.bytes.left && memchr(v.bytes.data, 0, v.bytes.left) ? broken : NULL;
        } else if (f && f->type == PROTOBUF_C_TYPE_MESSAGE) {
            why = is_duplicate_single_field(type, f, &seen)
                      ? broken
                      : validate_wire_format(v.bytes, f->descriptor, depth + 1, values);
        }
    }
    return why;
}

static void *alloc_from_pool(void *pool, size_t size)
{
    return pool_alloc(pool, size);
}

static void ignore_pool_free(void *pool, void *part)
{
    (void)pool;
    (void)part;
}

void *grpc_decode(const uint8_t *data, size_t size, const ProtobufCMessageDescriptor *type,
                  struct pool *pool, struct call_error *error)
{
    ProtobufCAllocator allocator = {alloc_from_pool, ignore_pool_free, pool};
    uint32_t values = 0;
    const char *why = validate_wire_format(cursor_over(data, size), type, 0, &values);
    void *message = why ? NULL : protobuf_c_message_unpack(type, &allocator, size, data);

    if (why == too_many) {
        *error = etcd_failure_to_error(ETCD_TOO_LARGE);
    } else if (!message) {
        *error = (struct call_error){
            .code = -RD_EINVALID, .why = why ? why : broken, .protocol_error_code = ETCD_MALFORMED};
    }
    return message;
}
