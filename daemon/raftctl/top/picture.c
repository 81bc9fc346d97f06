#include "raftctl/top/picture.h"

#include <string.h>

#include "base/mem.h"
#include "client/terminal.h"

void picture_add_line(struct styled_lines *p, enum line_style style, const char *line)
{
    struct buf cut = BUF_INIT;

    terminal_put_truncated(&cut, line, p->max_width ? p->max_width : SIZE_MAX);
    p->lines = mem_grow(p->lines, p->count, &p->capacity, sizeof *p->lines);
    p->lines[p->count++] = (struct styled_line){style, mem_strdup(buf_str(&cut))};
    buf_done(&cut);
}

void picture_add_text_and_free(struct styled_lines *p, enum line_style style, struct buf *text)
{
    buf_put_u8(text, 0);
    for (char *rest = (char *)text->data; rest && *rest;) {
        picture_add_line(p, style, strsep(&rest, "\n"));
    }
    buf_done(text);
}

/* Appends the text with line breaks inside the words that are too long for a line. */
static void break_long_words(const char *text, size_t indent, size_t columns, struct buf *out)
{
    for (size_t used = 0; *text;) {
        const char *begin = text;
        size_t width = (size_t)wcwidth(terminal_next_char(&text));
        if (*begin != '\n' && columns && used > indent && used + width > columns) {
            buf_put_u8(out, '\n');
            terminal_put_repeated(out, ' ', indent);
            used = indent;
        }
        used = *begin == '\n' ? 0 : used + width;
        buf_put(out, begin, (size_t)(text - begin));
    }
}

void picture_add_wrapped_text(struct styled_lines *p, enum line_style style, struct buf *text,
                              size_t indent)
{
    struct buf broken = BUF_INIT;

    indent = p->max_width > 3 * indent ? indent : 0;
    terminal_wrap(text, 0, indent, p->max_width);
    break_long_words(buf_str(text), indent, p->max_width, &broken);
    buf_done(text);
    picture_add_text_and_free(p, style, &broken);
}

void picture_copy_lines(struct styled_lines *p, const struct styled_lines *from, uint32_t first,
                        uint32_t count)
{
    for (uint32_t i = first; i < from->count && i - first < count; i++) {
        picture_add_line(p, from->lines[i].style, from->lines[i].text);
    }
}

void picture_set_line_count(struct styled_lines *p, uint32_t count)
{
    while (p->count > count) {
        mem_free(p->lines[--p->count].text);
    }
    while (p->count < count) {
        picture_add_line(p, STYLE_PLAIN, "");
    }
}

void picture_put_plain_text(const struct styled_lines *p, struct buf *out)
{
    for (uint32_t i = 0; i < p->count; i++) {
        buf_printf(out, "%s\n", p->lines[i].text);
    }
}

void picture_done(struct styled_lines *p)
{
    picture_set_line_count(p, 0);
    mem_free(p->lines);
    *p = (struct styled_lines){0};
}
