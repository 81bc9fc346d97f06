#include "base/jw.h"

#include <inttypes.h>
#include <string.h>

#include "base/base64.h"
#include "base/buf.h"
#include "base/utf8.h"

struct jw jw_begin(struct buf *out)
{
    return (struct jw){.out = out, .needs_comma = false};
}

struct jw jw_begin_object(struct buf *out)
{
    buf_put_u8(out, '{');
    return jw_begin(out);
}

struct jw jw_reopen_object(struct buf *out)
{
    out->size--;
    return (struct jw){.out = out, .needs_comma = true};
}

static void put_escape_sequence(struct buf *out, uint8_t c)
{
    static const char special[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
    const char *hit = c ? strchr(special, c) : NULL;

    if (hit) {
        buf_put(out, (char[]){'\\', letters[hit - special]}, 2);
    } else {
        buf_printf(out, "\\u%04x", c < 0x80 ? c : 0xfffdU); /* the replacement character */
    }
}

static void put_quoted_string(struct buf *out, const uint8_t *p, size_t size)
{
    size_t first = utf8_count_plain_ascii(p, size);
    uint8_t highest = first == size || utf8_is_valid(p, size) ? 0xff : 0x7f;

    buf_put_u8(out, '"');
    buf_put(out, p, first);
    for (size_t i = first, plain; i < size; i++) {
        for (plain = i; i < size && p[i] >= 0x20 && p[i] <= highest && p[i] != 0x7f &&
                        p[i] != '"' && p[i] != '\\';) {
            i++;
        }
        buf_put(out, p + plain, i - plain);
        if (i < size) {
            put_escape_sequence(out, p[i]);
        }
    }
    buf_put_u8(out, '"');
}

static void put_key(struct jw *j, const char *key, const char *suffix)
{
    if (j->needs_comma) {
        buf_put_u8(j->out, ',');
    }
    j->needs_comma = true;
    if (key) {
        buf_put_u8(j->out, '"');
        buf_put_str(j->out, key);
        buf_put_str(j->out, suffix);
        buf_put(j->out, "\":", 2);
    }
}

static void open_scope(struct jw *j, const char *key, char bracket)
{
    put_key(j, key, "");
    buf_put_u8(j->out, (uint8_t)bracket);
    j->needs_comma = false;
}

static void close_scope(struct jw *j, char bracket)
{
    buf_put_u8(j->out, (uint8_t)bracket);
    j->needs_comma = true;
}

void jw_object(struct jw *j, const char *key)
{
    open_scope(j, key, '{');
}

void jw_object_end(struct jw *j)
{
    close_scope(j, '}');
}

void jw_array(struct jw *j, const char *key)
{
    open_scope(j, key, '[');
}

void jw_array_end(struct jw *j)
{
    close_scope(j, ']');
}

void jw_u64(struct jw *j, const char *key, uint64_t v)
{
    char digits[NUMBER_DIGITS_MAX];

    put_key(j, key, "");
    buf_put(j->out, digits, number_format(v, digits));
}

void jw_u64_or_null(struct jw *j, const char *key, bool is_known, uint64_t v)
{
    if (is_known) {
        jw_u64(j, key, v);
    } else {
        jw_null(j, key);
    }
}

void jw_i64(struct jw *j, const char *key, int64_t v)
{
    put_key(j, key, "");
    buf_printf(j->out, "%" PRId64, v);
}

void jw_bool(struct jw *j, const char *key, bool v)
{
    put_key(j, key, "");
    buf_put_str(j->out, v ? "true" : "false");
}

void jw_bool_if_true(struct jw *j, const char *key, bool v)
{
    if (v) {
        jw_bool(j, key, true);
    }
}

void jw_null(struct jw *j, const char *key)
{
    put_key(j, key, "");
    buf_put_str(j->out, "null");
}

void jw_strn(struct jw *j, const char *key, const void *v, size_t size)
{
    put_key(j, key, "");
    put_quoted_string(j->out, v, size);
}

void jw_str(struct jw *j, const char *key, const char *v)
{
    if (v) {
        jw_strn(j, key, v, strlen(v));
    } else {
        jw_null(j, key);
    }
}

void jw_str_or_null(struct jw *j, const char *key, const char *v)
{
    jw_str(j, key, v && *v ? v : NULL);
}

void jw_str_or_base64(struct jw *j, const char *key, const void *v, size_t size)
{
    if (utf8_is_valid(v, size)) {
        jw_strn(j, key, v, size);
        return;
    }
    put_key(j, key, "_base64");
    buf_put_u8(j->out, '"');
    base64_encode(v, size, j->out);
    buf_put_u8(j->out, '"');
}
