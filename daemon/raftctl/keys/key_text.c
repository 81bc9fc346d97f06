#include "raftctl/keys/key_text.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "client/terminal.h"

#define HEAD_MARK "# raftctl export: "
#define UNMARKED_HEAD "# KEY, a tab, VALUE. " /* of an export by 0.9.0 or earlier */

const char key_text_head[] =
    HEAD_MARK "KEY, a tab, VALUE. \\n is a newline, \\t a tab, \\\\ a backslash, \\xHH any byte.\n"
              "# Quotes around a text are removed; \"\" is an empty one. raftctl import needs the "
              "last line.\n";

static const char lease_comment[] = "# lease ";

/* ---- Writing ---- */

/* Appends a key or a value with escapes. It also escapes a trailing blank, and with `escape_first`
 * the first character, which would otherwise be misread. */
static void put_escaped_field(const struct buf *text, bool escape_first, struct buf *out)
{
    const uint8_t *data = text->data;
    size_t size = text->size;
    const bool escape_last = size > escape_first && data[size - 1] == ' ';

    if (escape_first) {
        buf_printf(out, "\\x%02x", *data++);
        size--;
    }
    terminal_put_escaped(out, data, size - escape_last);
    buf_put_str(out, escape_last ? "\\x20" : "");
}

static bool begins_with_any_of(const struct buf *text, const char *bytes)
{
    return text->size && text->data[0] && strchr(bytes, text->data[0]);
}

void key_text_put_line(const struct buf *key, const struct buf *value, struct buf *out)
{
    put_escaped_field(key, begins_with_any_of(key, " #\""), out);
    buf_put_u8(out, '\t');
    if (value->size) {
        put_escaped_field(value, begins_with_any_of(value, " \""), out);
    } else {
        buf_put_str(out, "\"\"");
    }
    buf_put_u8(out, '\n');
}

void key_text_put_lease_comment(const char *lease, struct buf *out)
{
    if (lease) {
        buf_printf(out, "%s%s\n", lease_comment, lease);
    }
}

/* ---- Reading ---- */

struct text_span {
    const char *begin, *end;
};

static struct text_span trim(const char *at, const char *end)
{
    while (at < end && (*at == ' ' || *at == '\t')) {
        at++;
    }
    while (at < end && (end[-1] == ' ' || end[-1] == '\t')) {
        end--;
    }
    return (struct text_span){at, end};
}

/* Decodes the escape after a backslash, and appends its byte. Returns the number of bytes read, or
 * 0 if the escape is invalid. */
static size_t decode_escape(const char *at, size_t left, struct buf *out)
{
    static const char plain[][2] = {{'n', '\n'}, {'t', '\t'}, {'\\', '\\'}};

    for (size_t i = 0; left && i < sizeof plain / sizeof plain[0]; i++) {
        if (*at == plain[i][0]) {
            buf_put_u8(out, (uint8_t)plain[i][1]);
            return 1;
        }
    }
    if (left < 3 || *at != 'x' || !isxdigit((unsigned char)at[1]) ||
        !isxdigit((unsigned char)at[2])) {
        return 0;
    }
    buf_put_u8(out, (uint8_t)strtoul((const char[]){at[1], at[2], 0}, NULL, 16));
    return 3;
}

/* Returns true if the text is quoted as in a spreadsheet, with each inner quote doubled: "say
 * ""hi""". */
static bool is_quoted(struct text_span text)
{
    const char *last = text.end - 1;

    if (text.end - text.begin < 2 || *text.begin != '"' || *last != '"') {
        return false;
    }
    for (const char *at = text.begin + 1; at < last; at++) {
        if (*at != '"') {
            continue;
        }
        at++;
        if (at == last || *at != '"') {
            return false;
        }
    }
    return true;
}

static bool unquote_and_unescape(struct text_span text, struct buf *out)
{
    const bool quoted = is_quoted(text);

    out->size = 0;
    text.begin += quoted;
    text.end -= quoted;
    while (text.begin < text.end) {
        if (*text.begin == '\\') {
            size_t size = decode_escape(text.begin + 1, (size_t)(text.end - text.begin - 1), out);
            if (size == 0) {
                return false;
            }
            text.begin += 1 + size;
        } else {
            buf_put_u8(out, (uint8_t)*text.begin);
            text.begin += quoted && *text.begin == '"' ? 2 : 1;
        }
    }
    return true;
}

int key_text_parse_line(const char *line, size_t size, struct buf *key, struct buf *value,
                        const char **why)
{
    const struct text_span all = trim(line, line + size);

    if (all.begin == all.end || *all.begin == '#') {
        return 0;
    }
    const char *tab = memchr(all.begin, '\t', (size_t)(line + size - all.begin));
    if (!tab) {
        *why = "no tab after the key: a line is KEY, a tab, VALUE, and \"\" is the empty value";
        return -RD_EINVALID;
    }
    if (!unquote_and_unescape(trim(all.begin, tab), key) ||
        !unquote_and_unescape(trim(tab, line + size), value)) {
        *why = "a backslash is followed by other than n, t, \\ or xHH: write \\\\ for a backslash";
        return -RD_EINVALID;
    }
    return 1;
}

bool key_text_has_third_column(const char *line, size_t size)
{
    const struct text_span all = trim(line, line + size);
    const char *tab = memchr(all.begin, '\t', (size_t)(all.end - all.begin));
    const struct text_span value = trim(tab ? tab : all.end, all.end);

    return !is_quoted(value) && memchr(value.begin, '\t', (size_t)(value.end - value.begin));
}

/* Returns true if the first column of the text is one of `words`, ignoring case. */
static bool first_column_is_one_of(const struct buf *text, const char *const *words)
{
    const uint8_t *tab = text->size ? memchr(text->data, '\t', text->size) : NULL;
    const size_t size = tab ? (size_t)(tab - text->data) : text->size;

    while (*words &&
           (strlen(*words) != size || strncasecmp(*words, (char *)text->data, size) != 0)) {
        words++;
    }
    return *words != NULL;
}

bool key_text_is_title_row(const struct buf *key, const struct buf *value)
{
    static const char *const keys[] = {"key",     "keys",      "name",   "path",
                                       "setting", "parameter", "option", NULL};
    static const char *const values[] = {"value", "values", "val", "data", "content", NULL};

    return first_column_is_one_of(key, keys) && first_column_is_one_of(value, values);
}

static bool has_prefix(struct text_span text, const char *prefix)
{
    return (size_t)(text.end - text.begin) >= strlen(prefix) &&
           memcmp(text.begin, prefix, strlen(prefix)) == 0;
}

enum key_text_comment_kind key_text_read_comment(const char *line, size_t size, struct buf *lease)
{
    const struct text_span all = trim(line, line + size);

    if (has_prefix(all, lease_comment)) {
        const char *id = all.begin + strlen(lease_comment);

        lease->size = 0;
        buf_put(lease, id, (size_t)(all.end - id));
    }
    return has_prefix(all, HEAD_MARK)       ? KEY_TEXT_HEAD
           : has_prefix(all, UNMARKED_HEAD) ? KEY_TEXT_UNMARKED_HEAD
           : has_prefix(all, KEY_TEXT_END)  ? KEY_TEXT_LAST
                                            : KEY_TEXT_OTHER;
}
