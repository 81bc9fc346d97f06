/* Writes messages as JSON, whole or in pieces. */
#include <string.h>

#include "base/base64.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/jw.h"
#include "base/minmax.h"
#include "ports/api/json.h"

enum {
    STEP_MAX = 128, /* bytes of a name, a number and their punctuation */
    /* of a long value at once; a multiple of 3, so base64 needs no padding */
    PIECE_BYTES = 12 << 10,
};

typedef ProtobufCFieldDescriptor field;

size_t transcode_c_value_size(const field *f)
{
    static const uint8_t sizes[] = {[PROTOBUF_C_TYPE_INT64] = sizeof(int64_t),
                                    [PROTOBUF_C_TYPE_UINT64] = sizeof(uint64_t),
                                    [PROTOBUF_C_TYPE_BOOL] = sizeof(protobuf_c_boolean),
                                    [PROTOBUF_C_TYPE_ENUM] = sizeof(int),
                                    [PROTOBUF_C_TYPE_STRING] = sizeof(char *),
                                    [PROTOBUF_C_TYPE_BYTES] = sizeof(ProtobufCBinaryData),
                                    [PROTOBUF_C_TYPE_MESSAGE] = sizeof(void *)};

    return sizes[f->type];
}

/* ---- One value. `out` has room for STEP_MAX bytes ---- */

static void put_char(struct buf *out, char c)
{
    out->data[out->size++] = (uint8_t)c;
}

static void put_text(struct buf *out, const char *text)
{
    size_t size = strlen(text);

    rd_assert(size < STEP_MAX / 3);
    memcpy(out->data + out->size, text, size);
    out->size += size;
}

static void put_quoted(struct buf *out, const char *text)
{
    put_char(out, '"');
    put_text(out, text);
    put_char(out, '"');
}

static void write_number(const field *f, const void *from, struct buf *out)
{
    uint64_t number = *(const uint64_t *)from;

    put_char(out, '"');
    if (f->type == PROTOBUF_C_TYPE_INT64 && (int64_t)number < 0) {
        put_char(out, '-');
        number = 0 - number;
    }
    out->size += number_format(number, (char *)out->data + out->size);
    put_char(out, '"');
}

static void write_base64_piece(struct transcoder *t, struct buf *out)
{
    size_t size = min_u64(t->unwritten_value.left, PIECE_BYTES);

    base64_encode(cursor_bytes(&t->unwritten_value, size), size, out);
    if (t->unwritten_value.left == 0) {
        buf_put_u8(out, '"');
    }
}

static void write_value(struct transcoder *t, const field *f, const void *from, struct buf *out)
{
    const ProtobufCBinaryData *bytes = from;
    struct jw json;

    switch ((int)f->type) {
    case PROTOBUF_C_TYPE_BOOL:
        put_text(out, *(const protobuf_c_boolean *)from ? "true" : "false");
        break;
    case PROTOBUF_C_TYPE_ENUM:
        put_quoted(out,
                   protobuf_c_enum_descriptor_get_value(f->descriptor, *(const int *)from)->name);
        break;
    case PROTOBUF_C_TYPE_STRING:
        json = jw_begin(out);
        jw_str(&json, NULL, *(char *const *)from);
        break;
    case PROTOBUF_C_TYPE_BYTES:
        put_char(out, '"');
        t->measured_size += t->only_measures_size ? base64_encoded_size(bytes->len) : 0;
        t->unwritten_value = cursor_over(bytes->data, t->only_measures_size ? 0 : bytes->len);
        write_base64_piece(t, out);
        break;
    case PROTOBUF_C_TYPE_MESSAGE:
        rd_assert(t->depth < TRANSCODE_LEVELS);
        t->stack[t->depth++] = (struct transcoder_position){.message = *(void *const *)from};
        t->next_punctuation = 0;
        put_char(out, '{');
        break;
    default:
        rd_assert(f->type == PROTOBUF_C_TYPE_INT64 || f->type == PROTOBUF_C_TYPE_UINT64);
        write_number(f, from, out);
    }
}

/* ---- Messages ---- */

/* Returns how many values of the field are written as JSON, which is 0 for a default value. */
static size_t count_field_values(const field *f, const char *message)
{
    const void *quantifier = message + f->quantifier_offset, *value = message + f->offset;
    uint64_t word;

    if (f->label == PROTOBUF_C_LABEL_REPEATED) {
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
    if (transcode_c_value_size(f) == sizeof(int)) {
        return *(const int *)value != 0;
    }
    memcpy(&word, value, sizeof word);
    return word != 0;
}

/* Moves to the field that has the next value and returns it, or NULL at the end of the message. It
 * closes a finished array in `out`. */
static const field *find_next_field(struct transcoder_position *at, struct buf *out)
{
    const ProtobufCMessageDescriptor *type = at->message->descriptor;

    for (; at->field_index < type->n_fields; at->field_index++, at->item_index = 0) {
        const field *f = &type->fields[at->field_index];

        if (at->item_index < count_field_values(f, (const char *)at->message)) {
            return f;
        }
        if (at->item_index > 0) {
            put_char(out, ']');
        }
    }
    return NULL;
}

static void write_next_value(struct transcoder *t, struct buf *out)
{
    struct transcoder_position *at = &t->stack[t->depth - 1];

    buf_reserve(out, STEP_MAX);
    if (t->next_punctuation == '{') {
        put_char(out, '{');
        t->next_punctuation = 0;
    }
    const field *f = find_next_field(at, out);
    if (!f) {
        put_char(out, '}');
        t->depth--;
        t->next_punctuation = ',';
        return;
    }
    const void *value = (const char *)at->message + f->offset;
    if (t->next_punctuation) {
        put_char(out, t->next_punctuation);
    }
    t->next_punctuation = ',';
    if (at->item_index == 0) {
        put_quoted(out, f->name);
        put_char(out, ':');
    }
    if (f->label != PROTOBUF_C_LABEL_REPEATED) {
        at->field_index++;
    } else {
        if (at->item_index == 0) {
            put_char(out, '[');
        }
        value = *(char *const *)value + at->item_index++ * transcode_c_value_size(f);
    }
    write_value(t, f, value, out);
}

void transcoder_begin(struct transcoder *t, const ProtobufCMessage *message)
{
    t->stack[0] = (struct transcoder_position){.message = message};
    t->depth = 1;
    t->next_punctuation = '{';
    t->unwritten_value = cursor_over(NULL, 0);
    t->only_measures_size = false;
    t->measured_size = 0;
}

bool transcoder_write(struct transcoder *t, struct buf *out, size_t room)
{
    while (t->depth > 0 && out->size < room) {
        if (t->unwritten_value.left) {
            write_base64_piece(t, out);
        } else {
            write_next_value(t, out);
        }
    }
    return t->depth == 0;
}

size_t transcode_json_size(const ProtobufCMessage *message)
{
    struct buf piece = BUF_INIT;
    struct transcoder t;

    transcoder_begin(&t, message);
    t.only_measures_size = true;
    while (t.depth > 0) {
        piece.size = 0;
        (void)transcoder_write(&t, &piece, PIECE_BYTES);
        t.measured_size += piece.size;
    }
    buf_done(&piece);
    return t.measured_size;
}
