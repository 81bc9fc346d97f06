#include "client/terminal.h"

#include <langinfo.h>
#include <locale.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "base/utf8.h"

/* ---- Characters ---- */

/* Returns the next character and advances `*text`. A byte that is not valid UTF-8 counts as a
 * control character. */
static wchar_t decode_next_char(const char **text)
{
    const uint8_t *p = (const uint8_t *)*text;
    size_t size = *p < 0x80 ? 1 : utf8_sequence_length(p, strnlen(*text, 4));

    *text += size ? size : 1;
    return size ? (wchar_t)utf8_decode(p, size) : 0x7f;
}

void terminal_use_locale(void)
{
    /* ssh passes on the name of a locale that this host may not have. */
    if (!setlocale(LC_CTYPE, "")) {           /* NOLINT(concurrency-mt-unsafe): one thread */
        (void)setlocale(LC_CTYPE, "C.UTF-8"); /* NOLINT(concurrency-mt-unsafe): one thread */
    }
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): one thread */
    if (RAFTD_STATIC && strcmp(nl_langinfo(CODESET), "UTF-8") != 0) {
        (void)setlocale(LC_CTYPE, "C"); /* NOLINT(concurrency-mt-unsafe): one thread */
    }
}

wchar_t terminal_next_char(const char **text)
{
    wchar_t c = decode_next_char(text);

    return wcwidth(c) < 0 ? L'?' : c;
}

static size_t consume_char_width(const char **text)
{
    return (size_t)wcwidth(terminal_next_char(text));
}

size_t terminal_text_width(const char *text)
{
    size_t width = 0;

    while (*text) {
        width += consume_char_width(&text);
    }
    return width;
}

void terminal_put_repeated(struct buf *out, char c, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buf_put_u8(out, (uint8_t)c);
    }
}

void terminal_put_truncated(struct buf *out, const char *text, size_t columns)
{
    enum { DOTS = 2 };
    const char *end = text;
    const char *next = text;
    size_t width = 0;

    if (terminal_text_width(text) <= columns) {
        buf_put_str(out, text);
        return;
    }
    for (size_t more = consume_char_width(&next); width + more + DOTS <= columns;
         more = consume_char_width(&next)) {
        width += more;
        end = next;
    }
    buf_put(out, text, (size_t)(end - text));
    terminal_put_repeated(out, '.', columns - width);
}

void terminal_put_safe(struct buf *out, const char *text)
{
    while (*text) {
        const char *begin = text;
        if (utf8_is_control((uint32_t)decode_next_char(&text))) {
            buf_put_u8(out, '?');
        } else {
            buf_put(out, begin, (size_t)(text - begin));
        }
    }
}

void terminal_printf(struct buf *out, const char *format, ...)
{
    const bool is_line = format[strlen(format) - 1] == '\n';
    struct buf text = BUF_INIT;
    va_list args;

    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    text.size -= is_line;
    terminal_put_safe(out, buf_str(&text));
    buf_put_str(out, is_line ? "\n" : "");
    buf_done(&text);
}

/* Appends the bytes with backslash escapes. Control characters beyond ASCII are escaped only with
 * `all_controls` or on a terminal, so that scripts get them unchanged. */
static void put_with_escapes(struct buf *out, const void *data, size_t size, bool all_controls)
{
    const uint8_t *p = data;

    while (size) {
        size_t n = utf8_sequence_length(p, size);
        if (*p == '\n' || *p == '\t' || *p == '\\') {
            buf_printf(out, "\\%c", *p == '\n' ? 'n' : *p == '\t' ? 't' : '\\');
        } else if (n == 0 || (utf8_is_control(utf8_decode(p, n)) &&
                              (n == 1 || all_controls || isatty(STDOUT_FILENO)))) {
            buf_printf(out, "\\x%02x", *p);
            n = 1;
        } else {
            buf_put(out, p, n);
        }
        p += n;
        size -= n;
    }
}

void terminal_put_escaped(struct buf *out, const void *data, size_t size)
{
    put_with_escapes(out, data, size, false);
}

void terminal_put_escaped_name(struct buf *out, const void *data, size_t size)
{
    put_with_escapes(out, data, size, true);
}

/* ---- Tables ---- */

void table_add_cell(struct table *t, const char *format, ...)
{
    struct buf text = BUF_INIT;
    va_list args;

    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    terminal_put_safe(&t->cells, buf_str(&text));
    buf_put_u8(&t->cells, 0);
    buf_done(&text);
}

/* Sets `hidden` for the droppable columns that have to be dropped to fit the table's width. Returns
 * the gap between the remaining columns. */
static size_t table_hide_columns(const struct table *t, const size_t *widths, bool *hidden)
{
    size_t gaps = t->column_count - 1;
    size_t width = gaps;

    for (uint32_t i = 0; i < t->column_count; i++) {
        width += widths[i];
    }
    if (t->width_max == 0 || width + gaps <= t->width_max) {
        return 2;
    }
    for (uint32_t i = 0; i < t->column_count && t->droppable_columns[i] && width > t->width_max;
         i++) {
        hidden[t->droppable_columns[i]] = true;
        width -= widths[t->droppable_columns[i]] + 1;
    }
    return 1;
}

/* Fits the table into its maximum width: narrows the columns that may be cut, which share the free
 * space equally, and hides droppable columns. Returns the gap between columns. */
static size_t table_fit_to_width(const struct table *t, size_t *widths, bool *hidden)
{
    size_t missing[TABLE_COLUMNS_MAX] = {0};
    size_t used = 0; /* with a gap behind the last column */

    for (uint32_t i = 0; t->width_max && i < t->column_count; i++) {
        missing[i] = t->truncation_width[i] && widths[i] > t->truncation_width[i]
                         ? widths[i] - t->truncation_width[i]
                         : 0;
        widths[i] -= missing[i];
    }
    size_t gap = table_hide_columns(t, widths, hidden);
    for (uint32_t i = 0; i < t->column_count; i++) {
        used += hidden[i] ? 0 : widths[i] + gap;
    }
    for (size_t round = 0; round < t->width_max; round++) {
        for (uint32_t i = 0; i < t->column_count && used < t->width_max + gap; i++) {
            bool grows = !hidden[i] && round < missing[i];
            widths[i] += grows;
            used += grows;
        }
    }
    return gap;
}

static void put_cell(const struct table *t, const char *text, size_t columns, struct buf *out)
{
    size_t rest = terminal_text_width(text);
    size_t kept = t->truncates_in_middle && rest > columns ? columns / 2 : 0;
    const char *end = text;

    while (rest > kept) {
        rest -= consume_char_width(&end);
    }
    terminal_put_truncated(out, text, columns - rest);
    buf_put_str(out, rest ? end : "");
}

void table_add_headings(struct table *t, const char *const *heads)
{
    for (t->column_count = 0; heads[t->column_count]; t->column_count++) {
        table_add_cell(t, "%s", heads[t->column_count]);
    }
}

void table_render_and_free(struct table *t, struct buf *out)
{
    size_t widths[TABLE_COLUMNS_MAX] = {0};
    const char *cells = (const char *)t->cells.data;
    uint32_t column = 0;

    for (size_t at = 0; at < t->cells.size; at += strlen(cells + at) + 1) {
        size_t width = terminal_text_width(cells + at);
        widths[column] = max_u64(width, widths[column]);
        column = (column + 1) % t->column_count;
    }
    bool hidden[TABLE_COLUMNS_MAX] = {0};
    size_t gap = table_fit_to_width(t, widths, hidden);
    size_t pending_blanks = 0; /* blanks that are written only if text follows */
    for (size_t at = 0; at < t->cells.size; at += strlen(cells + at) + 1) {
        size_t width = terminal_text_width(cells + at);
        size_t pad = widths[column] > width ? widths[column] - width : 0;
        if (t->right_aligned[column] && !hidden[column]) {
            pending_blanks += pad;
            pad = 0;
        }
        if (cells[at] && !hidden[column]) {
            terminal_put_repeated(out, ' ', pending_blanks);
            put_cell(t, cells + at, widths[column], out);
            pending_blanks = 0;
        }
        pending_blanks += hidden[column] ? 0 : pad + gap;
        column = (column + 1) % t->column_count;
        if (column == 0) {
            buf_put_u8(out, '\n');
            pending_blanks = 0;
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
    return window.ws_col == 0 ? USUAL : max_u64(window.ws_col, LEAST);
}

/* Returns the blank at which to break a line: the last one after column `from` that leaves at most
 * `columns`, or else the next one. Returns NULL if the line is short enough or has no blank. Colour
 * sequences take no columns. */
static const char *find_line_break(const char *line, size_t from, size_t columns)
{
    const char *found = NULL;
    size_t column = 0;

    for (const char *at = line; *at && *at != '\n';) {
        if (*at == '\x1b') {
            at += strcspn(at, "m") + 1;
            continue;
        }
        found = *at == ' ' && column > from ? at : found;
        column += consume_char_width(&at);
        if (column > columns && found) {
            return found;
        }
    }
    return NULL;
}

void terminal_wrap(struct buf *out, size_t begin, size_t indent, size_t columns)
{
    char *text = mem_strdup(buf_str(out) + begin);
    const char *line = text;
    size_t column = 0; /* the column in which `line` begins */

    out->size = columns ? begin : out->size;
    while (columns && *line) {
        const char *place = find_line_break(line, column ? 0 : indent, columns - column);
        const char *end = place ? place : line + strcspn(line, "\n");
        buf_put(out, line, (size_t)(end - line));
        buf_put_u8(out, '\n');
        column = place ? indent : 0;
        terminal_put_repeated(out, ' ', column);
        line = *end ? end + 1 : end;
    }
    mem_free(text);
}
