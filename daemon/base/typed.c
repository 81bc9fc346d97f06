#include "base/typed.h"

#include <ctype.h>
#include <dirent.h>
#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "base/text.h"

#define NO_BREAK_SPACE "\xc2\xa0"
#define LEFT_CURLY_QUOTE "\xe2\x80\x9c"

struct quotes {
    const char *open, *close;
};

/* The scanner recognizes curly quotes and no-break spaces so that typed_check_lookalikes() can
 * refuse them exactly where they act as syntax. */
static const struct quotes quotes_table[] = {
    {"\"", "\""},
    {"'", "'"},
    {"\xe2\x80\x9c", "\xe2\x80\x9d"}, /* U+201C, U+201D */
    {"\xe2\x80\x98", "\xe2\x80\x99"}, /* U+2018, U+2019 */
    {"\xe2\x80\x9e", "\xe2\x80\x9c"}, /* U+201E, U+201C */
    {NULL, NULL},
};

size_t typed_blank_size(const char *text)
{
    if (*text == ' ' || *text == '\t' || *text == '\r') {
        return 1;
    }
    return strncmp(text, NO_BREAK_SPACE, 2) == 0 ? 2 : 0;
}

const char *typed_skip_blanks(const char *text)
{
    for (size_t size = typed_blank_size(text); size; size = typed_blank_size(text)) {
        text += size;
    }
    return text;
}

static const struct quotes *quote_pair_opening_at(const char *text)
{
    for (const struct quotes *q = quotes_table; q->open; q++) {
        if (strncmp(text, q->open, strlen(q->open)) == 0) {
            return q;
        }
    }
    return NULL;
}

/* Returns the first closing quote that is not inside a word (as the apostrophe of it's is), or NULL
 * if there is none. */
static const char *find_closing_quote(const char *text, const struct quotes *q, bool escapes)
{
    const size_t size = strlen(q->close);

    while (*text && (strncmp(text, q->close, size) != 0 || isalnum((unsigned char)text[size]))) {
        text += escapes && text[0] == '\\' && text[1] ? 2 : 1;
    }
    return *text ? text : NULL;
}

/* ---- Comments ---- */

static bool is_comment_char(char c)
{
    return c == '#' || c == ';';
}

/* Returns true if the '#' or ';' at `sign`, which follows a blank, begins a comment. In a text,
 * "#1" may belong to the value. */
static bool begins_comment(const char *sign, unsigned how)
{
    if (!(how & TYPED_TEXT) || (*sign == ';' && !(how & TYPED_ARGUMENT))) {
        return true;
    }
    sign += strspn(sign, sign[0] == '#' ? "#" : ";");
    return *sign == 0 || typed_blank_size(sign);
}

/* Returns the length of the quoted piece that begins at `at`, or 1 if none begins there. */
static size_t quoted_size(const char *text, const char *at)
{
    bool in_word = at > text && isalnum((unsigned char)at[-1]);
    const struct quotes *q = in_word ? NULL : quote_pair_opening_at(at);
    const char *close = q ? find_closing_quote(at + strlen(q->open), q, true) : NULL;

    return close ? (size_t)(close - at) + strlen(q->close) : 1;
}

/* Returns the length of the piece in brackets or quotes that begins at `at`, or 1 if none begins
 * there. */
static size_t enclosed_size(const char *text, const char *at)
{
    static const char brackets[] = "()[]{}";
    const char *open = strchr(brackets, *at);
    size_t depth = 0;

    if (!open || (open - brackets) % 2) {
        return quoted_size(text, at);
    }
    for (const char *p = at; *p; p += quoted_size(text, p)) {
        depth += *p == open[0];
        depth -= *p == open[1];
        if (depth == 0) {
            return (size_t)(p - at) + 1;
        }
    }
    return 1;
}

struct typed_value {
    const char *value; /* points into the text */
    size_t size;
    const char *
        ambiguous_comment_sign; /* the first '#' or ';' that was read as part of the value, or NULL */
};

/* Reads an unquoted value up to the first comment, without the blanks before that comment. */
static struct typed_value read_unquoted_value(const char *text, unsigned how)
{
    struct typed_value r = {.value = text};
    bool after_blank = true;

    for (const char *at = text; *at;) {
        size_t blank = typed_blank_size(at);
        if (after_blank && is_comment_char(*at)) {
            if (begins_comment(at, how)) {
                break;
            }
            r.ambiguous_comment_sign = r.ambiguous_comment_sign ? r.ambiguous_comment_sign : at;
        }
        if (blank) {
            at += blank;
        } else {
            at += how & TYPED_TEXT ? enclosed_size(text, at) : 1;
            r.size = (size_t)(at - text);
        }
        after_blank = blank > 0;
    }
    return r;
}

/* Returns true if the text after a closing quote is empty or a comment. */
static bool is_empty_or_comment(const char *rest, unsigned how)
{
    const char *text = typed_skip_blanks(rest);

    return *text == 0 || (is_comment_char(*text) && (text > rest || begins_comment(text, how)));
}

/* Finds the value in typed text, quoted or not. A blank at the beginning of `text` becomes part of
 * the value. */
static struct typed_value locate_value(const char *text, unsigned how)
{
    const struct quotes *q = quote_pair_opening_at(text);
    const char *content = q ? text + strlen(q->open) : text;
    const char *close = q ? find_closing_quote(content, q, false) : NULL;

    if (close && is_empty_or_comment(close + strlen(q->close), how)) {
        return (struct typed_value){.value = content, .size = (size_t)(close - content)};
    }
    return read_unquoted_value(text, how);
}

/* ---- Look-alikes ---- */

/* Returns true if the value of `text` would change if the characters that begin with `first_byte`
 * were ordinary ones, which shows that they act as syntax. */
static bool is_char_used_as_syntax(const char *text, unsigned how, char first_byte)
{
    char *masked = mem_strdup(text);

    for (char *at = masked; (at = strchr(at, first_byte));) {
        *at = '?';
    }
    const struct typed_value with = locate_value(typed_skip_blanks(text), how);
    const struct typed_value without = locate_value(typed_skip_blanks(masked), how);
    const bool differs = with.value - text != without.value - masked || with.size != without.size;
    mem_free(masked);
    return differs;
}

const char *typed_check_lookalikes(const char *text, unsigned how)
{
    static const char *const kinds[] = {NO_BREAK_SPACE, LEFT_CURLY_QUOTE};

    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        if (is_char_used_as_syntax(text, how, kinds[i][0])) {
            return text_lookalike_at(kinds[i])->error;
        }
    }
    text = typed_skip_blanks(text);
    const struct typed_value r = locate_value(text, how);
    const bool is_bare_word = !(how & TYPED_TEXT) && r.value == text;
    return is_bare_word ? text_find_invisible(r.value, r.size) : NULL;
}

/* ---- Warnings ---- */

/* Returns the straight quotes that can enclose the value, or NULL if both kinds would end early. */
static const struct quotes *choose_quotes_for_value(const char *value)
{
    const struct quotes *doubles = &quotes_table[0], *singles = &quotes_table[1];

    if (strchr(value, '"') && !find_closing_quote(value, singles, false)) {
        return singles;
    }
    return find_closing_quote(value, doubles, false) ? NULL : doubles;
}

static void put_quoted(const char *value, size_t size, struct buf *out)
{
    struct buf copy = BUF_INIT;

    buf_put(&copy, value, size);
    const struct quotes *q = choose_quotes_for_value(buf_str(&copy));
    buf_printf(out, "%s%s%s", q ? q->open : "\"", buf_str(&copy), q ? q->close : "\"");
    buf_done(&copy);
}

static void warn_of_ambiguity(const char *text, unsigned how, const struct typed_value *r,
                              struct buf *warning)
{
    const bool has_quote = r->value == text && quote_pair_opening_at(text);

    if (!r->ambiguous_comment_sign && !has_quote) {
        return;
    }
    if (how & TYPED_SECRET) {
        buf_printf(warning, "is read with its %s; put one pair of %s around all of it",
                   has_quote ? "quotes" : "comment sign", has_quote ? "other quotes" : "quotes");
    } else {
        buf_put_str(warning, "is read as ");
        put_quoted(r->value, r->size, warning);
        buf_put_str(warning, "; put these quotes around it");
    }
    if (r->ambiguous_comment_sign) {
        buf_printf(warning, ", or a blank after the %c if it begins a comment",
                   *r->ambiguous_comment_sign);
    }
}

void typed_warn_of_placeholder(const char *value, struct buf *warning)
{
    static const struct {
        const char *pattern, *shown;
    } kinds[] = {{"*{{*}}*", "{{...}}"},
                 {"*${*}*", "${...}"},
                 {"*$(*)*", "$(...)"},
                 {"*%{*}*", "%{...}"},
                 {"*<%*%>*", "<%...%>"},
                 {"$[A-Za-z]*", "$NAME"},
                 {"*[/@._-]$[A-Za-z]*", "$NAME"},
                 {"*`*`*", "`...`"},
                 {"*%H*", "%H"}};

    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        if (fnmatch(kinds[i].pattern, value, 0) == 0) {
            buf_printf(warning,
                       "has a placeholder, %s, which is not replaced; write the text that it "
                       "stands for",
                       kinds[i].shown);
            return;
        }
    }
}

/* ---- Paths ---- */

static bool is_empty_directory(const char *path)
{
    DIR *dir = opendir(path);
    size_t names = 0;

    while (dir && names <= 2 && readdir(dir)) { /* NOLINT(concurrency-mt-unsafe): our own DIR */
        names++;
    }
    if (dir) {
        (void)closedir(dir);
    }
    return dir && names <= 2; /* . and .. */
}

/* Returns true if the whole text, including quotes or a comment, names an existing file or a
 * directory that is not empty. Removes the blanks at the end of `text`. */
static bool is_literal_path_in_use(char *text, const struct typed_value *r)
{
    size_t size = strlen(text);

    while (size && typed_blank_size(text + size - 1)) {
        size--;
    }
    text[size] = 0;
    return size != r->size && access(text, F_OK) == 0 && !is_empty_directory(text);
}

static void warn_of_literal_path(const char *text, const struct typed_value *r, struct buf *warning)
{
    buf_printf(warning,
               "\"%.300s\" exists and is used, quotes and comment included; "
               "stop raftd, rename it to \"%.*s\" and start raftd again",
               text, (int)min_u64(r->size, 300), r->value);
}

/* ---- Reading and writing ---- */

char *typed_extract_value(char *text, unsigned how, struct buf *warning)
{
    if (how & TYPED_PATH && how & TYPED_ARGUMENT && access(text, F_OK) == 0) {
        return text; /* the shell passed these blanks on purpose */
    }
    text += typed_skip_blanks(text) - text;
    const struct typed_value r = locate_value(text, how);

    if (how & TYPED_PATH && is_literal_path_in_use(text, &r)) {
        if (warning) {
            warn_of_literal_path(text, &r, warning);
        }
        return text;
    }
    if (warning && how & TYPED_TEXT) {
        warn_of_ambiguity(text, how, &r, warning);
    }
    char *value = text + (r.value - text);
    value[r.size] = 0;
    return value;
}

void typed_put_quoted_if_needed(const char *value, struct buf *out)
{
    const struct typed_value r = locate_value(value, TYPED_TEXT);
    const bool reads_as_itself =
        !typed_blank_size(value) && r.value == value && r.size == strlen(value);
    const bool has_lookalike =
        typed_check_lookalikes(value, TYPED_TEXT) || text_find_invisible(value, r.size);

    if (reads_as_itself && !(has_lookalike && choose_quotes_for_value(value))) {
        buf_put_str(out, value);
    } else {
        put_quoted(value, strlen(value), out);
    }
}

bool typed_values_equal(const char *a, const char *b)
{
    const struct typed_value ra = locate_value(a, TYPED_TEXT);
    const struct typed_value rb = locate_value(b, TYPED_TEXT);

    return ra.size == rb.size && memcmp(ra.value, rb.value, ra.size) == 0;
}

int typed_size_before_secret(const char *argument)
{
    static const char *const secrets[] = {"*:*@*",      "*://*[?]*", "*pass*=*",  "*pwd*=*",
                                          "*secret*=*", "*token*=*", "*user*=*:*"};
    const char *invitation = strstr(argument, TYPED_INVITATION);

    if (invitation) {
        return (int)(invitation - argument) + (int)strlen(TYPED_INVITATION);
    }
    for (size_t i = 0; i < sizeof secrets / sizeof *secrets; i++) {
        if (fnmatch(secrets[i], argument, FNM_CASEFOLD) == 0) {
            return (int)strcspn(argument, "=:");
        }
    }
    return (int)strlen(argument);
}

/* Cuts each occurrence of `secret` in the message to the part that may be shown, even one that the
 * message's end has truncated. The message never grows. */
static void redact_secret(char *message, const char *secret)
{
    const size_t shown = (size_t)typed_size_before_secret(secret), size = strlen(secret);

    for (char *at = message; shown < size && *at; at++) {
        const size_t found = strnlen(at, size);

        if (found > shown && strncmp(at, secret, found) == 0) {
            const size_t dots = min_u64(found - shown, strlen("..."));

            memset(at + shown, '.', dots);
            memmove(at + shown + dots, at + found, strlen(at + found) + 1);
        }
    }
}

void typed_hide_secret(char *message, const char *argument)
{
    const char *equals = strchr(argument, '=');

    redact_secret(message, argument);
    redact_secret(message, equals ? equals + 1 : "");
}
