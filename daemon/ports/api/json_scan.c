#include "ports/api/json_scan.h"

#include <string.h>

#include "base/err.h"
#include "base/utf8.h"

enum { FIRST_TOKENS = 24, HIGH_SURROGATE = 0xd800, LOW_SURROGATE = 0xdc00, SURROGATES = 0x400 };

static bool set_scan_error(struct json_scan *s, const char *problem)
{
    s->problem = problem;
    return false;
}

static void skip_bytes(struct json_scan *s, size_t size)
{
    s->input.data += size;
    s->input.left -= size;
}

static uint8_t peek(const struct json_scan *s)
{
    return s->input.left ? *s->input.data : 0;
}

static bool accept_char(struct json_scan *s, char c)
{
    bool is_there = peek(s) == (uint8_t)c;

    if (is_there) {
        skip_bytes(s, 1);
    }
    return is_there;
}

bool scan_has_more(struct json_scan *s)
{
    while (peek(s) == ' ' || peek(s) == '\n' || peek(s) == '\r' || peek(s) == '\t') {
        skip_bytes(s, 1);
    }
    return s->input.left > 0;
}

static bool skip_space_and_accept(struct json_scan *s, char c)
{
    return scan_has_more(s) && accept_char(s, c);
}

static bool add_token(struct json_scan *s, enum token_type type, const void *text, size_t size)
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
static uint32_t read_utf16_unit(struct cursor *in)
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
    uint32_t unit = read_utf16_unit(in);
    if (unit - HIGH_SURROGATE >= 2 * SURROGATES) {
        return unit;
    }
    uint32_t low =
        cursor_u16(in) == ('\\' | 'u' << 8) ? read_utf16_unit(in) - LOW_SURROGATE : SURROGATES;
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
static bool add_unescaped_string(struct json_scan *s, struct cursor in)
{
    uint8_t *text = pool_alloc(s->pool, in.left);
    size_t size = 0;

    while (in.left > 0) {
        uint8_t byte = cursor_u8(&in);
        uint32_t c = byte == '\\' ? read_escape(&in) : byte;

        if (c == 0) {
            return set_scan_error(s, "a string has an escape that is not valid");
        }
        text[size] = byte;
        size += byte == '\\' ? put_utf8(c, text + size) : 1;
    }
    return add_token(s, TOKEN_STRING, text, size);
}

/* Scans a string whose opening quote was already read, and adds its token. Returns false if it is
 * invalid. */
static bool scan_string(struct json_scan *s)
{
    const uint8_t *begin = s->input.data;
    bool has_escapes = false;

    for (;;) {
        skip_bytes(s, utf8_count_plain_ascii(s->input.data, s->input.left));
        size_t size = (size_t)(s->input.data - begin);
        if (accept_char(s, '"')) {
            return has_escapes ? add_unescaped_string(s, cursor_over(begin, size))
                               : add_token(s, TOKEN_STRING, begin, size);
        }
        if (s->input.left < 2) {
            return set_scan_error(s, "a string has no end");
        }
        has_escapes |= peek(s) == '\\';
        size = peek(s) == '\\' ? 2
               : peek(s) < ' ' ? 0
                               : utf8_sequence_length(s->input.data, s->input.left);
        if (size == 0) {
            return set_scan_error(s, "a string has a control character, or is not UTF-8");
        }
        skip_bytes(s, size);
    }
}

/* ---- Numbers and words ---- */

static bool skip_digits(struct json_scan *s)
{
    size_t before = s->input.left;

    while (peek(s) >= '0' && peek(s) <= '9') {
        skip_bytes(s, 1);
    }
    return s->input.left < before;
}

static bool scan_number(struct json_scan *s)
{
    const uint8_t *begin = s->input.data;

    (void)accept_char(s, '-');
    bool is_valid = accept_char(s, '0') || skip_digits(s);
    const uint8_t *whole_end = s->input.data;
    if (is_valid && accept_char(s, '.')) {
        is_valid = skip_digits(s);
    }
    if (is_valid && (accept_char(s, 'e') || accept_char(s, 'E'))) {
        (void)(accept_char(s, '+') || accept_char(s, '-'));
        is_valid = skip_digits(s);
    }
    return is_valid ? add_token(s, s->input.data == whole_end ? TOKEN_INTEGER : TOKEN_REAL, begin,
                                (size_t)(s->input.data - begin))
                    : set_scan_error(s, "a value is missing, or not valid");
}

static bool scan_scalar(struct json_scan *s)
{
    static const char *const words[] = {
        [TOKEN_TRUE] = "true", [TOKEN_FALSE] = "false", [TOKEN_NULL] = "null"};

    if (accept_char(s, '"')) {
        return scan_string(s);
    }
    for (enum token_type type = TOKEN_TRUE; type <= TOKEN_NULL; type++) {
        size_t size = strlen(words[type]);

        if (s->input.left >= size && memcmp(s->input.data, words[type], size) == 0) {
            skip_bytes(s, size);
            return add_token(s, type, NULL, 0);
        }
    }
    return scan_number(s);
}

/* ---- Objects and arrays. While one is open, its `subtree_token_count` is the index of the
 * enclosing one ---- */

struct json_nesting {
    uint32_t open_token_index; /* index of the innermost open object or array */
    uint32_t depth;
};

static bool use_value_budget(struct json_scan *s)
{
    if (s->value_budget == 0) {
        return set_scan_error(s, NULL);
    }
    s->value_budget--;
    return true;
}

static bool begin_value(struct json_scan *s, struct json_nesting *n)
{
    bool is_object = skip_space_and_accept(s, '{');

    if (!is_object && !accept_char(s, '[')) {
        return scan_scalar(s);
    }
    if (n->depth++ == SCAN_DEPTH_MAX) {
        return set_scan_error(s, "it has too many levels");
    }
    (void)add_token(s, is_object ? TOKEN_OBJECT : TOKEN_ARRAY, NULL, 0);
    s->tokens[s->count - 1].subtree_token_count = n->open_token_index;
    n->open_token_index = s->count - 1;
    return use_value_budget(s);
}

/* Ends the innermost object or array, or begins its next value. Returns false on an error. */
static bool continue_container(struct json_scan *s, struct json_nesting *n)
{
    struct token *open = &s->tokens[n->open_token_index];
    bool is_object = open->type == TOKEN_OBJECT;

    if (skip_space_and_accept(s, is_object ? '}' : ']')) {
        uint32_t outer = open->subtree_token_count;

        open->subtree_token_count = s->count - n->open_token_index;
        *n = (struct json_nesting){outer, n->depth - 1};
        return true;
    }
    if (open->size++ > 0 &&
        !(accept_char(s, ',') ? use_value_budget(s)
                              : set_scan_error(s, "a comma or a closing bracket is missing"))) {
        return false;
    }
    if (is_object &&
        !((skip_space_and_accept(s, '"') ? scan_string(s)
                                         : set_scan_error(s, "a name is missing")) &&
          (skip_space_and_accept(s, ':') || set_scan_error(s, "a colon is missing")))) {
        return false;
    }
    return begin_value(s, n);
}

int scan_value(struct json_scan *s)
{
    struct json_nesting n = {0};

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
