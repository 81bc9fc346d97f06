#include "ports/api/json_scan.h"

#include <string.h>

#include "base/err.h"
#include "base/utf8.h"

enum { FIRST_TOKENS = 24, HIGH_SURROGATE = 0xd800, LOW_SURROGATE = 0xdc00, SURROGATES = 0x400 };

static bool fail(struct json_scan *s, const char *problem)
{
    s->problem = problem;
    return false;
}

static void skip(struct json_scan *s, size_t size)
{
    s->text.data += size;
    s->text.left -= size;
}

static uint8_t peek(const struct json_scan *s)
{
    return s->text.left ? *s->text.data : 0;
}

static bool take(struct json_scan *s, char c)
{
    bool is_there = peek(s) == (uint8_t)c;

    if (is_there) {
        skip(s, 1);
    }
    return is_there;
}

bool scan_has_more(struct json_scan *s)
{
    while (peek(s) == ' ' || peek(s) == '\n' || peek(s) == '\r' || peek(s) == '\t') {
        skip(s, 1);
    }
    return s->text.left > 0;
}

static bool take_punctuation(struct json_scan *s, char c)
{
    return scan_has_more(s) && take(s, c);
}

static bool add(struct json_scan *s, enum token_type type, const void *text, size_t size)
{
    if (s->count == s->capacity) {
        const struct token *old = s->tokens;

        s->capacity = old ? 2 * s->capacity : FIRST_TOKENS;
        s->tokens = pool_alloc(s->pool, s->capacity * sizeof *old);
        if (old) {
            memcpy(s->tokens, old, s->count * sizeof *old);
        }
    }
    s->tokens[s->count++] = (struct token){type, 1, size, text};
    return true;
}

/* ---- Strings ---- */

/* Reads the four hexadecimal digits of a \uXXXX escape, and returns their value, or 0 if they are
 * invalid. */
static uint32_t read_unit(struct cursor *in)
{
    static const char digits[] = "0123456789abcdef";
    uint32_t unit = 0;

    for (int i = 0; i < 4; i++) {
        uint8_t c = cursor_u8(in);
        const char *digit = c >= '0' ? strchr(digits, c | ' ') : NULL;

        if (!digit) {
            return 0;
        }
        unit = unit << 4 | (uint32_t)(digit - digits);
    }
    return unit;
}

/* Reads the escape after a backslash, and returns its code point, or 0 if it is invalid. */
static uint32_t read_escape(struct cursor *in)
{
    static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
    uint8_t letter = cursor_u8(in);

    if (letter != 'u') {
        const char *hit = strchr(letters, letter);

        return hit ? (uint8_t)meanings[hit - letters] : 0;
    }
    uint32_t unit = read_unit(in);
    if (unit - HIGH_SURROGATE >= 2 * SURROGATES) {
        return unit;
    }
    uint32_t low = cursor_u16(in) == ('\\' | 'u' << 8) ? read_unit(in) - LOW_SURROGATE : SURROGATES;
    return unit < LOW_SURROGATE && low < SURROGATES
               ? 0x10000 + (unit - HIGH_SURROGATE) * SURROGATES + low
               : 0;
}

static size_t put_utf8(uint32_t c, uint8_t *to)
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    size_t more = (size_t)(c >= 0x80) + (c >= 0x800) + (c >= 0x10000);

    for (size_t i = more; i > 0; i--, c >>= 6) {
        to[i] = 0x80 | (c & 0x3f);
    }
    to[0] = (uint8_t)(leads[more] | c);
    return more + 1;
}

/* Adds a string token with the escapes in `in` decoded, and returns false if one is invalid. The
 * result fits into the size of `in`, because no escape is shorter than its character. */
static bool add_unescaped(struct json_scan *s, struct cursor in)
{
    uint8_t *text = pool_alloc(s->pool, in.left);
    size_t size = 0;

    while (in.left > 0) {
        uint8_t byte = cursor_u8(&in);
        uint32_t c = byte == '\\' ? read_escape(&in) : byte;

        if (c == 0) {
            return fail(s, "a string has an escape that is not valid");
        }
        text[size] = byte;
        size += byte == '\\' ? put_utf8(c, text + size) : 1;
    }
    return add(s, TOKEN_STRING, text, size);
}

/* Scans a string whose opening quote was already read, and adds its token. Returns false if it is
 * invalid. */
static bool scan_string(struct json_scan *s)
{
    const uint8_t *begin = s->text.data;
    bool has_escapes = false;

    for (;;) {
        skip(s, utf8_count_plain(s->text.data, s->text.left));
        size_t size = (size_t)(s->text.data - begin);
        if (take(s, '"')) {
            return has_escapes ? add_unescaped(s, cursor_over(begin, size))
                               : add(s, TOKEN_STRING, begin, size);
        }
        if (s->text.left < 2) {
            return fail(s, "a string has no end");
        }
        has_escapes |= peek(s) == '\\';
        size = peek(s) == '\\' ? 2 : peek(s) < ' ' ? 0 : utf8_sequence(s->text.data, s->text.left);
        if (size == 0) {
            return fail(s, "a string has a control character, or is not UTF-8");
        }
        skip(s, size);
    }
}

/* ---- Numbers and words ---- */

static bool take_digits(struct json_scan *s)
{
    size_t before = s->text.left;

    while (peek(s) >= '0' && peek(s) <= '9') {
        skip(s, 1);
    }
    return s->text.left < before;
}

static bool scan_number(struct json_scan *s)
{
    const uint8_t *begin = s->text.data;

    (void)take(s, '-');
    bool is_valid = take(s, '0') || take_digits(s);
    const uint8_t *whole_end = s->text.data;
    if (is_valid && take(s, '.')) {
        is_valid = take_digits(s);
    }
    if (is_valid && (take(s, 'e') || take(s, 'E'))) {
        (void)(take(s, '+') || take(s, '-'));
        is_valid = take_digits(s);
    }
    return is_valid ? add(s, s->text.data == whole_end ? TOKEN_INTEGER : TOKEN_REAL, begin,
                          (size_t)(s->text.data - begin))
                    : fail(s, "a value is missing, or not valid");
}

static bool scan_scalar(struct json_scan *s)
{
    static const char *const words[] = {
        [TOKEN_TRUE] = "true", [TOKEN_FALSE] = "false", [TOKEN_NULL] = "null"};

    if (take(s, '"')) {
        return scan_string(s);
    }
    for (enum token_type type = TOKEN_TRUE; type <= TOKEN_NULL; type++) {
        size_t size = strlen(words[type]);

        if (s->text.left >= size && memcmp(s->text.data, words[type], size) == 0) {
            skip(s, size);
            return add(s, type, NULL, 0);
        }
    }
    return scan_number(s);
}

/* ---- Objects and arrays. While one is open, its `span` is the index of the enclosing one ---- */

struct nest {
    uint32_t open; /* index of the innermost open object or array */
    uint32_t depth;
};

static bool count_value(struct json_scan *s)
{
    if (s->values_left == 0) {
        return fail(s, NULL);
    }
    s->values_left--;
    return true;
}

static bool begin_value(struct json_scan *s, struct nest *n)
{
    bool is_object = take_punctuation(s, '{');

    if (!is_object && !take(s, '[')) {
        return scan_scalar(s);
    }
    if (n->depth++ == SCAN_DEPTH_MAX) {
        return fail(s, "it has too many levels");
    }
    (void)add(s, is_object ? TOKEN_OBJECT : TOKEN_ARRAY, NULL, 0);
    s->tokens[s->count - 1].span = n->open;
    n->open = s->count - 1;
    return count_value(s);
}

/* Ends the innermost object or array, or begins its next value. Returns false on an error. */
static bool continue_container(struct json_scan *s, struct nest *n)
{
    struct token *open = &s->tokens[n->open];
    bool is_object = open->type == TOKEN_OBJECT;

    if (take_punctuation(s, is_object ? '}' : ']')) {
        uint32_t outer = open->span;

        open->span = s->count - n->open;
        *n = (struct nest){outer, n->depth - 1};
        return true;
    }
    if (open->size++ > 0 &&
        !(take(s, ',') ? count_value(s) : fail(s, "a comma or a closing bracket is missing"))) {
        return false;
    }
    if (is_object && !((take_punctuation(s, '"') ? scan_string(s) : fail(s, "a name is missing")) &&
                       (take_punctuation(s, ':') || fail(s, "a colon is missing")))) {
        return false;
    }
    return begin_value(s, n);
}

int scan_value(struct json_scan *s)
{
    struct nest n = {0};

    s->count = 0;
    bool is_valid = begin_value(s, &n);
    while (is_valid && n.depth > 0) {
        is_valid = continue_container(s, &n);
    }
    if (is_valid) {
        return 0;
    }
    return s->problem ? -RD_EINVALID : -RD_ETOO_LARGE;
}
