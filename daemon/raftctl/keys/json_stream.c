#include "raftctl/keys/json_stream.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"

enum { BOM_SIZE = 3 };

static bool has_bytes(struct json_stream *s, ptrdiff_t count)
{
    if (s->end - s->position < count && s->read_more && !s->read_more(s)) {
        s->read_more = NULL;
    }
    return s->end - s->position >= count;
}

static char read_byte(struct json_stream *s)
{
    const char byte = *s->position++;

    s->line += byte == '\n';
    s->column = byte == '\n' ? 0 : s->column + 1;
    return byte;
}

static void fail(struct json_stream *s, enum json_stream_error error, const char *why)
{
    if (!s->error) {
        s->error = error;
        (void)snprintf(s->why, sizeof s->why, "%s", why);
    }
}

static void fail_at_next_byte(struct json_stream *s, const char *why)
{
    const bool has_ended = json_stream_peek(s) == EOF;

    s->column += !has_ended;
    fail(s, has_ended ? JSON_STREAM_CUT : JSON_STREAM_INVALID, why);
}

int json_stream_peek(struct json_stream *s)
{
    while (!s->error && has_bytes(s, 1)) {
        if (isspace((unsigned char)*s->position)) {
            (void)read_byte(s);
        } else if (has_bytes(s, BOM_SIZE) && text_bom_size(s->position, BOM_SIZE)) {
            s->position += BOM_SIZE;
        } else {
            return (unsigned char)*s->position;
        }
    }
    return EOF;
}

bool json_stream_accept(struct json_stream *s, char byte)
{
    return json_stream_peek(s) == byte && read_byte(s);
}

bool json_stream_has_element(struct json_stream *s, char closer, bool is_first)
{
    if (json_stream_accept(s, closer)) {
        return false;
    }
    if (!is_first && !json_stream_accept(s, ',')) {
        fail_at_next_byte(s, closer == ']' ? "',' or ']' expected" : "',' or '}' expected");
    }
    return !s->error;
}

struct value_reader {
    struct json_stream *stream;
    bool is_word; /* a number, true, false or null, which ends only with the byte behind it */
    bool is_in_string, is_escaped;
    uint64_t size;
};

/* jansson gets single bytes, so that the stream stops just behind the value. */
static size_t feed_byte_to_parser(void *out, size_t size, void *arg)
{
    struct value_reader *v = arg;
    struct json_stream *s = v->stream;

    (void)size;
    if (s->value_max && v->size > s->value_max) {
        fail(s, JSON_STREAM_TOO_LONG, "");
    }
    if (s->error || !has_bytes(s, 1) ||
        (v->is_word && v->size && *s->position && strchr(",]} \t\r\n", *s->position))) {
        return 0;
    }
    const char byte = read_byte(s);
    v->is_in_string ^= byte == '"' && !v->is_escaped;
    v->is_escaped = byte == '\\' && !v->is_escaped;
    v->size += !(v->is_in_string && s->takes_long_strings);
    *(char *)out = byte;
    return 1;
}

json_t *json_stream_read_value(struct json_stream *s)
{
    const int first = json_stream_peek(s);
    struct value_reader v = {s, .is_word = first != '{' && first != '[' && first != '"'};
    json_error_t why;
    json_t *value =
        json_load_callback(feed_byte_to_parser, &v,
                           JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_DECODE_INT_AS_REAL |
                               JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES,
                           &why);

    if (!value) {
        const bool is_cut = json_error_code(&why) == json_error_premature_end_of_input;

        fail(s, is_cut ? JSON_STREAM_CUT : JSON_STREAM_INVALID, why.text);
    }
    if (s->error) {
        json_decref(value);
        return NULL;
    }
    return value;
}

json_t *json_stream_read_name(struct json_stream *s, const json_t *object)
{
    if (json_stream_peek(s) != '"') {
        fail_at_next_byte(s, "the name of a field expected");
    }
    json_t *name = json_stream_read_value(s);

    if (name && strlen(json_string_value(name)) != json_string_length(name)) {
        fail(s, JSON_STREAM_INVALID, "NUL byte in the name of a field");
    } else if (name && json_object_get(object, json_string_value(name))) {
        fail(s, JSON_STREAM_INVALID, "duplicate object key");
    } else if (!json_stream_accept(s, ':')) {
        fail_at_next_byte(s, "':' expected");
    }
    if (s->error) {
        json_decref(name);
        return NULL;
    }
    return name;
}
