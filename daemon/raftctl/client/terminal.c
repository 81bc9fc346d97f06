#include "raftctl/client/terminal.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/utf8.h"

void terminal_safe(struct buf *out, const char *text)
{
    for (const char *p = text; *p; p++) {
        unsigned char c = (unsigned char)*p;
        buf_put_u8(out, c < 0x20 || c == 0x7f ? '?' : c);
    }
}

/* The number of bytes in the UTF-8 sequence at p; 0: there is none. */
static size_t utf8_size(const uint8_t *p, size_t left)
{
    for (size_t n = 1; n <= 4 && n <= left; n++) {
        if (utf8_is_valid(p, n)) {
            return n;
        }
    }
    return 0;
}

void terminal_escaped(struct buf *out, const void *data, size_t size)
{
    const uint8_t *p = data;

    while (size) {
        size_t n = utf8_size(p, size);
        if (*p == '\n' || *p == '\t' || *p == '\\') {
            buf_printf(out, "\\%c", *p == '\n' ? 'n' : *p == '\t' ? 't' : '\\');
        } else if (n == 0 || *p < 0x20 || *p == 0x7f) {
            buf_printf(out, "\\x%02x", *p);
        } else {
            buf_put(out, p, n);
        }
        n = n ? n : 1;
        p += n;
        size -= n;
    }
}

/* ---- Tables ---- */

void table_cell(struct table *t, const char *format, ...)
{
    struct buf text = BUF_INIT;
    va_list args;

    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    terminal_safe(&t->cells, buf_str(&text));
    buf_put_u8(&t->cells, 0);
    buf_done(&text);
}

/* The width of a text: one column for each character. */
static size_t width_of(const char *text)
{
    size_t width = 0;

    for (; *text; text++) {
        width += ((unsigned char)*text & 0xc0) != 0x80;
    }
    return width;
}

static void put_blanks(struct buf *out, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buf_put_u8(out, ' ');
    }
}

/* Marks the columns to leave out. Returns the gap between the others. */
static size_t table_fit(const struct table *t, const size_t *widths, bool *hidden)
{
    size_t gaps = t->columns - 1;
    size_t width = gaps;

    for (uint32_t i = 0; i < t->columns; i++) {
        width += widths[i];
    }
    if (t->width_max == 0 || width + gaps <= t->width_max) {
        return 2;
    }
    for (uint32_t i = 0; i < t->columns && t->spare[i] && width > t->width_max; i++) {
        hidden[t->spare[i]] = true;
        width -= widths[t->spare[i]] + 1;
    }
    return 1;
}

void table_end(struct table *t, struct buf *out)
{
    size_t widths[TABLE_COLUMNS_MAX] = {0};
    const char *cells = (const char *)t->cells.data;
    uint32_t column = 0;

    for (size_t at = 0; at < t->cells.size; at += strlen(cells + at) + 1) {
        size_t width = width_of(cells + at);
        widths[column] = width > widths[column] ? width : widths[column];
        column = (column + 1) % t->columns;
    }
    bool hidden[TABLE_COLUMNS_MAX] = {0};
    size_t gap = table_fit(t, widths, hidden);
    size_t owed = 0; /* blanks that are written only if text follows */
    for (size_t at = 0; at < t->cells.size; at += strlen(cells + at) + 1) {
        size_t pad = widths[column] - width_of(cells + at);
        if (t->right[column] && !hidden[column]) {
            owed += pad;
            pad = 0;
        }
        if (cells[at] && !hidden[column]) {
            put_blanks(out, owed);
            buf_put_str(out, cells + at);
            owed = 0;
        }
        owed += hidden[column] ? 0 : pad + gap;
        column = (column + 1) % t->columns;
        if (column == 0) {
            buf_put_u8(out, '\n');
            owed = 0;
        }
    }
    buf_done(&t->cells);
}

/* ---- Width and colours ---- */

bool terminal_has_colour(void)
{
    const char *never = getenv("NO_COLOR"); /* NOLINT(concurrency-mt-unsafe): one thread */
    const char *term = getenv("TERM");      /* NOLINT(concurrency-mt-unsafe): one thread */

    return isatty(STDOUT_FILENO) && !(never && never[0]) && term && strcmp(term, "dumb") != 0;
}

size_t terminal_columns(void)
{
    enum { USUAL = 80, LEAST = 40 };
    struct winsize window = {0};

    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) != 0) {
        return 0;
    }
    return window.ws_col == 0 ? USUAL : window.ws_col < LEAST ? LEAST : window.ws_col;
}

/* Where to break a line: at the last blank behind column `from` that leaves at most `columns`, else
 * at the next blank. NULL: the line is short enough or has no blank. Colours take no columns. */
static const char *find_break(const char *line, size_t from, size_t columns)
{
    const char *found = NULL;
    size_t column = 0;

    for (const char *at = line; *at && *at != '\n'; at++) {
        if (*at == '\x1b') {
            at += strcspn(at, "m");
            continue;
        }
        found = *at == ' ' && column > from ? at : found;
        if (column >= columns && found) {
            return found;
        }
        column += ((unsigned char)*at & 0xc0) != 0x80;
    }
    return NULL;
}

void terminal_wrap(struct buf *out, size_t begin, size_t indent, size_t columns)
{
    char *text = mem_strdup(buf_str(out) + begin);
    const char *line = text;
    size_t column = 0; /* where `line` begins */

    out->size = columns ? begin : out->size;
    while (columns && *line) {
        const char *place = find_break(line, column ? 0 : indent, columns - column);
        const char *end = place ? place : line + strcspn(line, "\n");
        buf_put(out, line, (size_t)(end - line));
        buf_put_u8(out, '\n');
        column = place ? indent : 0;
        put_blanks(out, column);
        line = *end ? end + 1 : end;
    }
    mem_free(text);
}
