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
    struct pool scratch_pool; /* temporary memory, which the messages do not keep */
    struct buf *error_text;
    uint32_t depth; /* of the message that is being read */
    struct pending_json_object {
        struct pending_json_object *next;
        ProtobufCMessage *message;
        const struct token *json_token;
        uint32_t depth;
    } *pending_objects;
};

/* ---- One value. The read functions return false if it is not of the field's type ---- */

static char *copy_token_text(struct pool *pool, const struct token *value)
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
    const char *text = copy_token_text(&r->scratch_pool, value);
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
    const char *name =
        value->type == TOKEN_STRING ? copy_token_text(&r->scratch_pool, value) : NULL;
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

static void *queue_nested_object(struct message_reader *r, const ProtobufCMessageDescriptor *type,
                                 const struct token *object, uint32_t depth)
{
    struct pending_json_object *u = pool_alloc(&r->scratch_pool, sizeof *u);

    *u = (struct pending_json_object){r->pending_objects, etcd_new_protobuf(r->pool, type), object,
                                      depth};
    r->pending_objects = u;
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
        *(char **)to = is_string ? copy_token_text(r->pool, value) : NULL;
        return is_string;
    case PROTOBUF_C_TYPE_BYTES:
        bytes->data = is_string ? pool_alloc(r->pool, base64_decoded_max(value->size)) : NULL;
        return is_string &&
               base64_decode_to_array(value->text, value->size, bytes->data, &bytes->len);
    case PROTOBUF_C_TYPE_MESSAGE:
        *(void **)to = queue_nested_object(r, f->descriptor, value, r->depth + 1);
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
static bool matches_field_name(const field *f, const struct token *name)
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
    size_t size = transcode_c_value_size(f);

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
    for (const struct token *item = value + 1; item < value + value->subtree_token_count;
         item += item->subtree_token_count) {
        if (!read_value(r, f, item, to)) {
            return false;
        }
        to += size;
    }
    return true;
}

/* Fills one message from its JSON object, and returns 0 or a negative code. It reads in the order
 * of the message's fields, so the last field of a oneof wins. */
static int read_fields(struct message_reader *r, const struct pending_json_object *u)
{
    const ProtobufCMessageDescriptor *type = u->message->descriptor;
    const struct token *values[FIELDS_MAX] = {0},
                       *end = u->json_token + u->json_token->subtree_token_count;

    rd_assert(type->n_fields <= FIELDS_MAX);
    if (u->depth > TRANSCODE_DEPTH_MAX) {
        return -RD_ETOO_LARGE;
    }
    r->depth = u->depth;
    for (const struct token *name = u->json_token + 1; name < end;
         name += 1 + name[1].subtree_token_count) {
        for (unsigned i = 0; i < type->n_fields; i++) {
            if (matches_field_name(&type->fields[i], name)) {
                values[i] = name[1].type == TOKEN_NULL ? NULL : name + 1;
                break;
            }
        }
    }
    for (unsigned i = 0; i < type->n_fields; i++) {
        const field *f = &type->fields[i];

        if (values[i] && !read_field(r, f, values[i], (char *)u->message)) {
            return buf_fail(
                r->error_text, -RD_EINVALID, "the field \"%s\" of %s has to be %s%s", f->name,
                type->short_name,
                f->label == PROTOBUF_C_LABEL_REPEATED ? "an array in which each item is " : "",
                expected[f->type]);
        }
    }
    return 0;
}

static int read_next_json_object(struct message_reader *r, struct json_scan *s,
                                 const ProtobufCMessageDescriptor *type, void **out)
{
    static const struct token empty = {.type = TOKEN_OBJECT, .subtree_token_count = 1};
    size_t size = s->input.left;
    bool is_empty = !scan_has_more(s);
    int code = is_empty ? 0 : scan_value(s);
    const struct token *object = is_empty ? &empty : s->tokens;

    if (code == -RD_EINVALID) {
        buf_printf(r->error_text, "the body is not a JSON object: after %zu bytes, %s",
                   size - s->input.left, s->problem);
    } else if (code == 0 && object->type != TOKEN_OBJECT) {
        buf_printf(r->error_text, "the body is not a JSON object: it is %s",
                   object->type == TOKEN_ARRAY ? "an array" : "a single value");
        code = -RD_EINVALID;
    }
    *out = queue_nested_object(r, type, object, 0);
    while (code == 0 && r->pending_objects) {
        const struct pending_json_object *u = r->pending_objects;

        r->pending_objects = u->next;
        code = read_fields(r, u);
    }
    return code;
}

int transcode_from_json(struct cursor text, const ProtobufCMessageDescriptor *type,
                        uint32_t count_max, struct parsed_messages *out, struct buf *why)
{
    struct message_reader r = {
        .pool = &out->pool, .scratch_pool.chunk_cache = out->pool.chunk_cache, .error_text = why};
    struct json_scan s = {
        .input = text, .pool = &r.scratch_pool, .value_budget = TRANSCODE_VALUES_MAX};
    uint32_t capacity = 0;
    int code = 0;

    while (code == 0 && out->count < count_max && (out->count == 0 || scan_has_more(&s))) {
        out->items =
            pool_grow_array(&out->pool, out->items, out->count, &capacity, sizeof *out->items);
        code = read_next_json_object(&r, &s, type, &out->items[out->count++]);
    }
    if (code == 0 && scan_has_more(&s)) {
        buf_printf(why,
                   "the body continues after object number %u, the last one that this call takes",
                   count_max);
        code = -RD_EINVALID;
    }
    pool_done(&r.scratch_pool);
    return code;
}
