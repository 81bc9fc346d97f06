#include "api/json.h"

#include <ctype.h>
#include <jansson.h>
#include <string.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/err.h"
#include "base/jw.h"
#include "base/mem.h"
#include "base/units.h"

typedef ProtobufCFieldDescriptor field;

/* Nested messages wait in a list until they are filled in, so nothing is recursive. */
struct reader {
    struct pool *pool;
    struct buf *why;
    uint32_t depth; /* of the message that is being read */
    struct unread {
        ProtobufCMessage *message;
        const json_t *object;
        uint32_t depth;
    } *unread;
    uint32_t count, capacity;
};

/* ---- One value. Reading returns false if it is not of the field's type ---- */

static bool read_number(struct reader *r, const field *f, const json_t *value, void *to)
{
    const char *text = json_string_value(value);
    bool is_negative = text && *text == '-';
    uint64_t number = (uint64_t)json_integer_value(value);

    (void)r;
    (void)f;
    if (text &&
        units_parse_number(text + is_negative, 0, (uint64_t)INT64_MAX + is_negative, &number)) {
        return false;
    }
    *(uint64_t *)to = is_negative ? 0 - number : number;
    return text || json_is_integer(value);
}

static bool read_bool(struct reader *r, const field *f, const json_t *value, void *to)
{
    (void)r;
    (void)f;
    *(protobuf_c_boolean *)to = json_is_true(value);
    return json_is_boolean(value);
}

static bool read_enum(struct reader *r, const field *f, const json_t *value, void *to)
{
    const ProtobufCEnumDescriptor *type = f->descriptor;
    const char *name = json_string_value(value);

    (void)r;
    for (const ProtobufCEnumValue *v = type->values; v < type->values + type->n_values; v++) {
        if (name ? strcmp(name, v->name) == 0
                 : json_is_integer(value) && json_integer_value(value) == v->value) {
            *(int *)to = v->value;
            return true;
        }
    }
    return false;
}

static bool read_string(struct reader *r, const field *f, const json_t *value, void *to)
{
    (void)f;
    if (json_is_string(value)) {
        *(char **)to = pool_text(r->pool, json_string_value(value));
    }
    return json_is_string(value);
}

static bool read_bytes(struct reader *r, const field *f, const json_t *value, void *to)
{
    struct buf bytes = BUF_INIT;
    bool is_valid = json_is_string(value) &&
                    base64_decode(json_string_value(value), json_string_length(value), &bytes);

    (void)f;
    *(ProtobufCBinaryData *)to = (ProtobufCBinaryData){bytes.size, pool_keep(r->pool, bytes.data)};
    return is_valid;
}

static void *read_later(struct reader *r, const ProtobufCMessageDescriptor *type,
                        const json_t *object, uint32_t depth)
{
    r->unread = mem_grow(r->unread, r->count, &r->capacity, sizeof *r->unread);
    r->unread[r->count] = (struct unread){etcd_new(r->pool, type), object, depth};
    return r->unread[r->count++].message;
}

static bool read_message(struct reader *r, const field *f, const json_t *value, void *to)
{
    *(void **)to = read_later(r, f->descriptor, value, r->depth + 1);
    return json_is_object(value);
}

/* Not with printf(), which would take most of the time of a long answer. */
static void write_number(const field *f, const void *from, struct buf *out)
{
    uint64_t number = *(const uint64_t *)from;
    bool is_negative = f->type == PROTOBUF_C_TYPE_INT64 && (int64_t)number < 0;
    char digits[20];
    size_t at = sizeof digits;

    number = is_negative ? 0 - number : number;
    do {
        digits[--at] = (char)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    buf_put_str(out, is_negative ? "\"-" : "\"");
    buf_put(out, digits + at, sizeof digits - at);
    buf_put_u8(out, '"');
}

static void write_bool(const field *f, const void *from, struct buf *out)
{
    (void)f;
    buf_put_str(out, *(const protobuf_c_boolean *)from ? "true" : "false");
}

static void write_enum(const field *f, const void *from, struct buf *out)
{
    buf_printf(out, "\"%s\"",
               protobuf_c_enum_descriptor_get_value(f->descriptor, *(const int *)from)->name);
}

static void write_string(const field *f, const void *from, struct buf *out)
{
    struct jw json = jw_begin(out);

    (void)f;
    jw_str(&json, NULL, *(char *const *)from);
}

static void write_bytes(const field *f, const void *from, struct buf *out)
{
    const ProtobufCBinaryData *bytes = from;

    (void)f;
    buf_put_u8(out, '"');
    base64_encode(bytes->data, bytes->len, out);
    buf_put_u8(out, '"');
}

static void write_message(const field *f, const void *from, struct buf *out)
{
    (void)f;
    (void)from;
    buf_put_u8(out, '{'); /* transcode_out() continues with its fields */
}

static const struct kind {
    size_t size;
    const char *name;
    bool (*read)(struct reader *r, const field *f, const json_t *value, void *to);
    void (*write)(const field *f, const void *from, struct buf *out);
} kinds[] = {
    [PROTOBUF_C_TYPE_INT64] = {sizeof(int64_t), "a whole number", read_number, write_number},
    [PROTOBUF_C_TYPE_UINT64] = {sizeof(uint64_t), "a whole number", read_number, write_number},
    [PROTOBUF_C_TYPE_BOOL] = {sizeof(protobuf_c_boolean), "true or false", read_bool, write_bool},
    [PROTOBUF_C_TYPE_ENUM] = {sizeof(int), "a name or number of its enum", read_enum, write_enum},
    [PROTOBUF_C_TYPE_STRING] = {sizeof(char *), "a string", read_string, write_string},
    [PROTOBUF_C_TYPE_BYTES] = {sizeof(ProtobufCBinaryData), "a string in base64", read_bytes,
                               write_bytes},
    [PROTOBUF_C_TYPE_MESSAGE] = {sizeof(void *), "an object", read_message, write_message},
};

static bool is_list(const field *f)
{
    return f->label == PROTOBUF_C_LABEL_REPEATED;
}

/* ---- Reading ---- */

static const json_t *value_of(const json_t *object, const field *f)
{
    char camel[32];
    size_t size = 0;

    for (const char *p = f->name; *p && size < sizeof camel - 1; p++) {
        camel[size++] = (char)(*p == '_' ? toupper((unsigned char)*++p) : *p);
    }
    camel[size] = 0;
    const json_t *value = json_object_get(object, camel);
    value = value ? value : json_object_get(object, f->name);
    return json_is_null(value) ? NULL : value;
}

static bool read_field(struct reader *r, const field *f, const json_t *value, char *message)
{
    const struct kind *kind = &kinds[f->type];
    size_t count = json_array_size(value);

    if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        memcpy(message + f->quantifier_offset, &f->id, sizeof f->id);
    }
    if (!is_list(f)) {
        return kind->read(r, f, value, message + f->offset);
    }
    char *items = pool_array(r->pool, count, kind->size);
    memcpy(message + f->offset, &items, sizeof items);
    memcpy(message + f->quantifier_offset, &count, sizeof count);
    for (size_t i = 0; i < count; i++) {
        if (!kind->read(r, f, json_array_get(value, i), items + i * kind->size)) {
            return false;
        }
    }
    return json_is_array(value);
}

static int read_fields(struct reader *r, struct unread next)
{
    const ProtobufCMessageDescriptor *type = next.message->descriptor;

    if (next.depth > TRANSCODE_DEPTH_MAX) {
        return -RD_ETOO_LARGE;
    }
    r->depth = next.depth;
    for (unsigned i = 0; i < type->n_fields; i++) {
        const field *f = &type->fields[i];
        const json_t *value = value_of(next.object, f);

        if (value && !read_field(r, f, value, (char *)next.message)) {
            buf_printf(r->why, "the field \"%s\" of %s has to be %s%s", f->name, type->short_name,
                       is_list(f) ? "an array in which each item is " : "", kinds[f->type].name);
            return -RD_EINVALID;
        }
    }
    return 0;
}

static bool has_more(struct cursor *text)
{
    while (text->left > 0 && isspace(*text->data)) {
        (void)cursor_u8(text);
    }
    return text->left > 0;
}

static int read_next(struct reader *r, struct cursor *text, const ProtobufCMessageDescriptor *type,
                     void **out)
{
    json_error_t error = {.position = 0};
    json_t *object = has_more(text) ? json_loadb((const char *)text->data, text->left,
                                                 JSON_DISABLE_EOF_CHECK, &error)
                                    : json_object();
    int code = json_is_object(object) ? 0 : -RD_EINVALID;

    if (code) {
        buf_printf(r->why, "the body is not a JSON object: %s",
                   object ? "it is an array" : error.text);
    }
    (void)cursor_bytes(text, (size_t)error.position);
    *out = read_later(r, type, object, 0);
    while (code == 0 && r->count > 0) {
        code = read_fields(r, r->unread[--r->count]);
    }
    json_decref(object);
    return code;
}

/* An upper bound, before anything is allocated. base64 has none of these characters. */
static size_t count_values(const char *text, size_t size)
{
    size_t count = 0;

    for (size_t i = 0; i < size; i++) {
        count += text[i] == ',' || text[i] == '[' || text[i] == '{';
    }
    return count;
}

int transcode_in(const char *text, size_t size, const ProtobufCMessageDescriptor *type,
                 uint32_t count_max, struct messages *out, struct buf *why)
{
    struct reader r = {.pool = &out->pool, .why = why};
    struct cursor rest = cursor_over(text, size);
    uint32_t capacity = 0;
    int code = count_values(text, size) > TRANSCODE_VALUES_MAX ? -RD_ETOO_LARGE : 0;

    *out = (struct messages){0};
    while (code == 0 && out->count < count_max && (out->count == 0 || has_more(&rest))) {
        out->items = mem_grow(out->items, out->count, &capacity, sizeof(void *));
        code = read_next(&r, &rest, type, &out->items[out->count++]);
    }
    if (code == 0 && has_more(&rest)) {
        buf_printf(why,
                   "the body continues after object number %u, the last one that this call takes",
                   count_max);
        code = -RD_EINVALID;
    }
    (void)pool_keep(&out->pool, out->items);
    mem_free(r.unread);
    return code;
}

/* ---- Writing ---- */

struct place {
    const ProtobufCMessage *message;
    unsigned field;
    size_t item;
};

/* How many values of the field are written. */
static size_t count_of(const field *f, const char *message)
{
    static const char zeros[sizeof(uint64_t)];
    const void *quantifier = message + f->quantifier_offset, *value = message + f->offset;

    if (is_list(f)) {
        return *(const size_t *)quantifier;
    }
    if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        return *(const uint32_t *)quantifier == f->id;
    }
    if (f->type == PROTOBUF_C_TYPE_STRING) {
        return **(char *const *)value != 0;
    }
    if (f->type == PROTOBUF_C_TYPE_BYTES) {
        return ((const ProtobufCBinaryData *)value)->len > 0;
    }
    return memcmp(value, zeros, kinds[f->type].size) != 0;
}

/* Writes the next value, or ends the field. Returns the message that it has begun, or NULL. */
static const ProtobufCMessage *write_next(struct place *at, struct buf *out)
{
    const field *f = &at->message->descriptor->fields[at->field];
    const void *value = (const char *)at->message + f->offset;

    if (at->item == count_of(f, (const char *)at->message)) {
        if (is_list(f) && at->item > 0) {
            buf_put_u8(out, ']');
        }
        *at = (struct place){at->message, at->field + 1, 0};
        return NULL;
    }
    if (out->data[out->size - 1] != '{') {
        buf_put_u8(out, ',');
    }
    if (at->item == 0) {
        buf_put_u8(out, '"');
        buf_put_str(out, f->name);
        buf_put_str(out, is_list(f) ? "\":[" : "\":");
    }
    value = is_list(f) ? *(char *const *)value + at->item * kinds[f->type].size : value;
    at->item++;
    kinds[f->type].write(f, value, out);
    return f->type == PROTOBUF_C_TYPE_MESSAGE ? *(void *const *)value : NULL;
}

void transcode_out(const ProtobufCMessage *message, struct buf *out)
{
    enum { LEVELS = TRANSCODE_DEPTH_MAX + 2 }; /* the innermost answer has a header and keys */
    struct place stack[LEVELS] = {{.message = message}};

    buf_put_u8(out, '{');
    for (uint32_t depth = 1; depth > 0;) {
        struct place *at = &stack[depth - 1];

        if (at->field == at->message->descriptor->n_fields) {
            buf_put_u8(out, '}');
            depth--;
            continue;
        }
        const ProtobufCMessage *inner = write_next(at, out);
        if (inner) {
            rd_assert(depth < LEVELS);
            stack[depth++] = (struct place){.message = inner};
        }
    }
}
