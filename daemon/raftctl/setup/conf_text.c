#include "raftctl/setup/conf_text.h"

#include <ctype.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "base/typed.h"

/* Where a key is in the text, as offsets. The end of a line is before its line break. */
struct key_position {
    unsigned line;                 /* of the key; 0: there is none */
    size_t value_start, value_end; /* in that line: after the =, and its end */
    size_t commented_example_end;  /* of "#key = ..."; 0: there is none */
    size_t section_end; /* of the section's last setting, or its heading; 0: there is none */
};

/* Returns the line break that the file's first line uses, so that new lines match it. */
static const char *line_break(const struct buf *text)
{
    const uint8_t *first = text->size ? memchr(text->data, '\n', text->size) : NULL;

    return first && first > text->data && first[-1] == '\r' ? "\r\n" : "\n";
}

/* If the text begins with `name` and then one of the characters in `ends`, returns what follows.
 * Otherwise it returns NULL. */
static const char *skip_matching_name(const char *text, const char *name, const char *ends)
{
    for (text = typed_skip_blanks(text); *name; name++, text++) {
        if (tolower((unsigned char)*text) != *name &&
            !(*name == '_' && (*text == '-' || *text == ' '))) {
            return NULL;
        }
    }
    text = typed_skip_blanks(text);
    return *text && strchr(ends, *text) ? text + 1 : NULL;
}

static struct key_position find_key(const struct buf *text, const char *section, const char *key)
{
    struct text_reader lines = text_reader_for_file(text);
    struct text_line next;
    struct buf copy = BUF_INIT;
    struct key_position f = {0};
    bool is_inside = false;

    buf_put(&copy, text->data, text->size);
    buf_put_u8(&copy, 0);
    char *all = (char *)copy.data;
    while (text_next_line(&lines, &next)) {
        const size_t at = (size_t)(next.text - (const char *)text->data), end = at + next.size;
        all[end] = 0;
        const char *line = typed_skip_blanks(all + at);
        const bool is_comment = *line == '#' || *line == ';';
        const char *value = skip_matching_name(line + is_comment, key, is_comment ? "=" : "=:");

        is_inside = *line == '[' ? skip_matching_name(line + 1, section, "]") != NULL : is_inside;
        if (is_inside && is_comment) {
            f.commented_example_end = value ? end : f.commented_example_end;
        } else if (is_inside && value) {
            f = (struct key_position){.line = (unsigned)lines.line_number,
                                      .value_start = (size_t)(value - all),
                                      .value_end = end};
        } else if (is_inside && *line) {
            f.section_end = end;
        }
    }
    buf_done(&copy);
    return f;
}

unsigned conf_text_get(const struct buf *text, const char *section, const char *key,
                       struct buf *typed)
{
    const struct key_position f = find_key(text, section, key);

    if (f.line) {
        buf_put(typed, text->data + f.value_start, f.value_end - f.value_start);
    }
    return f.line;
}

static void replace_range(struct buf *text, size_t from, size_t to, const struct buf *with)
{
    struct buf out = BUF_INIT;

    buf_put(&out, buf_str(text), from);
    buf_put(&out, with->data, with->size);
    buf_put(&out, text->data + to, text->size - to);
    buf_done(text);
    *text = out;
}

/* Appends the trailing comment of a value, with the blanks before it. The comment begins at the
 * first blank before a # or ; at which the text can be cut without changing the value. */
static void put_trailing_comment(const char *typed, struct buf *out)
{
    for (size_t i = 0; typed[i]; i++) {
        const char *mark = typed_skip_blanks(typed + i);
        if (mark == typed + i || (*mark != '#' && *mark != ';')) {
            continue;
        }
        char *before = mem_strdup(typed);
        before[i] = 0;
        const bool is_comment = typed_values_equal(before, typed);
        const bool is_word = !is_comment && isdigit((unsigned char)*typed_skip_blanks(before));
        mem_free(before);
        if (is_comment || is_word) { /* "1 #first" is a comment after a number, but not a text */
            buf_printf(out, "%.*s %s", (int)(mark + 1 - typed) - (int)i, typed + i,
                       typed_skip_blanks(mark + 1));
            return;
        }
    }
}

void conf_text_set(struct buf *text, const char *section, const char *key, const char *value)
{
    const struct key_position f = find_key(text, section, key);
    const char *eol = line_break(text);
    size_t at = f.commented_example_end ? f.commented_example_end : f.section_end;
    struct buf with = BUF_INIT, old = BUF_INIT;

    if (!f.line && at) {
        buf_printf(&with, "%s%s =", eol, key);
    } else if (!f.line) {
        const bool is_open = text->size && text->data[text->size - 1] != '\n';
        buf_printf(&with, "%s%s[%s]%s%s =", is_open ? eol : "", text->size ? eol : "", section, eol,
                   key);
    }
    buf_put_str(&with, *value ? " " : "");
    typed_put_quoted_if_needed(value, &with);
    if (f.line) {
        buf_put(&old, text->data + f.value_start, f.value_end - f.value_start);
        put_trailing_comment(buf_str(&old), &with);
        replace_range(text, f.value_start, f.value_end, &with);
    } else if (at) {
        replace_range(text, at, at, &with);
    } else {
        buf_printf(text, "%s%s", buf_str(&with), eol);
    }
    buf_done(&with);
    buf_done(&old);
}
