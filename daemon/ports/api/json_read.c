/* Fills messages from JSON. */
#include <string.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/err.h"
#include "base/units.h"
#include "ports/api/json.h"
#include "ports/api/json_scan.h"

enum { FIELDS_MAX = 16 };

typedef ProtobufCFieldDescriptor field;

/* The state of the parser. Nested messages wait in a list until they are filled in, so nothing is
 * recursive. */
struct message_reader {
    struct pool *pool;
    struct pool work; /* temporary memory, which the messages do not keep */
    struct buf *why;
    uint32_t depth; /* of the message that is being read */
    struct unread {
        struct unread *next;
        ProtobufCMessage *message;
        const struct token *object;
        uint32_t depth;
    } *unread;
};

/* ---- One value. The read functions return false if it is not of the field's type ---- */

static char *text_of(struct pool *pool, const struct token *value)
{
    char *text = pool_alloc(pool, value->size + 1);

    text[value->size] = 0;
    return memcpy(text, value->text, value->size);
}

static bool read_number(struct message_reader *r, const struct token *value, void *to)
{
    uint64_t number;

    if (value->type != TOKEN_STRING && value->type != TOKEN_INTEGER) {
        return false;
    }
    const char *text = text_of(&r->work, value);
    bool is_negative = *text == '-';
    if (units_parse_number(text + is_negative, 0, (uint64_t)INT64_MAX + is_negative, &number)) {
        return false;
    }
    *(uint64_t *)to = is_negative ? 0 - number : number;
    return true;
}

static bool read_enum(struct message_reader *r, const field *f, const struct token *value, void *to)
{
    const ProtobufCEnumDescriptor *type = f->descriptor;
    const char *name = value->type == TOKEN_STRING ? text_of(&r->work, value) : NULL;
    uint64_t number = 0;

    if (!name && !read_number(r, value, &number)) {
        return false;
    }
    for (const ProtobufCEnumValue *v = type->values; v < type->values + type->n_values; v++) {
        if (name ? strcmp(name, v->name) == 0 : (int64_t)number == v->value) {
            *(int *)to = v->value;
            return true;
        }
    }
    return false;
}

static void *read_later(struct message_reader *r, const ProtobufCMessageDescriptor *type,
                        const struct token *object, uint32_t depth)
{
    struct unread *u = pool_alloc(&r->work, sizeof *u);

    *u = (struct unread){r->unread, etcd_new(r->pool, type), object, depth};
    r->unread = u;
    return u->message;
}

static bool read_value(struct message_reader *r, const field *f, const struct token *value,
                       void *to)
{
    ProtobufCBinaryData *bytes = to;
    const bool is_string = value->type == TOKEN_STRING;

    switch ((int)f->type) {
    case PROTOBUF_C_TYPE_BOOL:
        *(protobuf_c_boolean *)to = value->type == TOKEN_TRUE;
        return value->type == TOKEN_TRUE || value->type == TOKEN_FALSE;
    case PROTOBUF_C_TYPE_ENUM:
        return read_enum(r, f, value, to);
    case PROTOBUF_C_TYPE_STRING:
        *(char **)to = is_string ? text_of(r->pool, value) : NULL;
        return is_string;
    case PROTOBUF_C_TYPE_BYTES:
        bytes->data = is_string ? pool_alloc(r->pool, base64_decoded_max(value->size)) : NULL;
        return is_string && base64_decode_to(value->text, value->size, bytes->data, &bytes->len);
    case PROTOBUF_C_TYPE_MESSAGE:
        *(void **)to = read_later(r, f->descriptor, value, r->depth + 1);
        return value->type == TOKEN_OBJECT;
    default:
        rd_assert(f->type == PROTOBUF_C_TYPE_INT64 || f->type == PROTOBUF_C_TYPE_UINT64);
        return read_number(r, value, to);
    }
}

static const char *const expected[] = {[PROTOBUF_C_TYPE_INT64] = "a whole number",
                                       [PROTOBUF_C_TYPE_UINT64] = "a whole number",
                                       [PROTOBUF_C_TYPE_BOOL] = "true or false",
                                       [PROTOBUF_C_TYPE_ENUM] = "a name or number of its enum",
                                       [PROTOBUF_C_TYPE_STRING] = "a string",
                                       [PROTOBUF_C_TYPE_BYTES] = "a string in base64",
                                       [PROTOBUF_C_TYPE_MESSAGE] = "an object"};

/* ---- Messages ---- */

/* Returns true if `name` is the field's name, in its proto form or in lowerCamel. */
static bool is_name_of(const field *f, const struct token *name)
{
    const char *p = f->name;

    for (const char *c = name->text; c < name->text + name->size; c++, p++) {
        if (*p == '_' && *c >= 'A' && *c <= 'Z' && (*c | ' ') == (p[1] | ' ')) {
            p++;
        } else if (*p != *c) {
            return false;
        }
    }
    return *p == 0;
}

static bool read_field(struct message_reader *r, const field *f, const struct token *value,
                       char *message)
{
    size_t size = transcode_value_size(f);

    if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        memcpy(message + f->quantifier_offset, &f->id, sizeof f->id);
    }
    if (f->label != PROTOBUF_C_LABEL_REPEATED) {
        return read_value(r, f, value, message + f->offset);
    }
    if (value->type != TOKEN_ARRAY) {
        return false;
    }
    char *to = pool_array(r->pool, value->size, size);
    memcpy(message + f->offset, &to, sizeof to);
    memcpy(message + f->quantifier_offset, &value->size, sizeof value->size);
    for (const struct token *item = value + 1; item < value + value->span; item += item->span) {
        if (!read_value(r, f, item, to)) {
            return false;
        }
        to += size;
    }
    return true;
}

/* Fills one message from its JSON object, and returns 0 or a negative code. It reads in the order
 * of the message's fields, so the last field of a oneof wins. */
static int read_fields(struct message_reader *r, const struct unread *u)
{
    const ProtobufCMessageDescriptor *type = u->message->descriptor;
    const struct token *values[FIELDS_MAX] = {0}, *end = u->object + u->object->span;

    rd_assert(type->n_fields <= FIELDS_MAX);
    if (u->depth > TRANSCODE_DEPTH_MAX) {
        return -RD_ETOO_LARGE;
    }
    r->depth = u->depth;
    for (const struct token *name = u->object + 1; name < end; name += 1 + name[1].span) {
        for (unsigned i = 0; i < type->n_fields; i++) {
            if (is_name_of(&type->fields[i], name)) {
                values[i] = name[1].type == TOKEN_NULL ? NULL : name + 1;
                break;
            }
        }
    }
    for (unsigned i = 0; i < type->n_fields; i++) {
        const field *f = &type->fields[i];

        if (values[i] && !read_field(r, f, values[i], (char *)u->message)) {
            return buf_fail(
                r->why, -RD_EINVALID, "the field \"%s\" of %s has to be %s%s", f->name,
                type->short_name,
                f->label == PROTOBUF_C_LABEL_REPEATED ? "an array in which each item is " : "",
                expected[f->type]);
        }
    }
    return 0;
}

static int read_next(struct message_reader *r, struct json_scan *s,
                     const ProtobufCMessageDescriptor *type, void **out)
{
    static const struct token empty = {.type = TOKEN_OBJECT, .span = 1};
    size_t size = s->text.left;
    bool is_empty = !scan_has_more(s);
    int code = is_empty ? 0 : scan_value(s);
    const struct token *object = is_empty ? &empty : s->tokens;

    if (code == -RD_EINVALID) {
        buf_printf(r->why, "the body is not a JSON object: after %zu bytes, %s",
                   size - s->text.left, s->problem);
    } else if (code == 0 && object->type != TOKEN_OBJECT) {
        buf_printf(r->why, "the body is not a JSON object: it is %s",
                   object->type == TOKEN_ARRAY ? "an array" : "a single value");
        code = -RD_EINVALID;
    }
    *out = read_later(r, type, object, 0);
    while (code == 0 && r->unread) {
        const struct unread *u = r->unread;

        r->unread = u->next;
        code = read_fields(r, u);
    }
    return code;
}

int transcode_from_json(struct cursor text, const ProtobufCMessageDescriptor *type,
                        uint32_t count_max, struct messages *out, struct buf *why)
{
    struct message_reader r = {.pool = &out->pool, .work.spare = out->pool.spare, .why = why};
    struct json_scan s = {.text = text, .pool = &r.work, .values_left = TRANSCODE_VALUES_MAX};
    uint32_t capacity = 0;
    int code = 0;

    while (code == 0 && out->count < count_max && (out->count == 0 || scan_has_more(&s))) {
        out->items = pool_grow(&out->pool, out->items, out->count, &capacity, sizeof *out->items);
        code = read_next(&r, &s, type, &out->items[out->count++]);
    }
    if (code == 0 && scan_has_more(&s)) {
        buf_printf(why,
                   "the body continues after object number %u, the last one that this call takes",
                   count_max);
        code = -RD_EINVALID;
    }
    pool_done(&r.work);
    return code;
}
