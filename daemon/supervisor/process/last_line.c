#include "supervisor/process/last_line.h"

#include <ctype.h>

#include "base/utf8.h"

void last_line_take(struct last_line *line, const char *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (text[i] == '\n' || text[i] == '\r') {
            line->is_complete = true;
        } else if (line->is_complete || !line->size) {
            if (!isspace((unsigned char)text[i])) {
                *line = (struct last_line){.text = {text[i]}, .size = 1};
            }
        } else if (line->size < sizeof line->text - 1) {
            line->text[line->size++] = text[i];
        }
    }
}

struct cursor last_line_text(const struct last_line *line)
{
    size_t size = line->size;

    while (size > LINE_SIZE - 4 && !utf8_is_valid(line->text, size)) {
        size--;
    }
    return cursor_over(line->text, size);
}

void last_line_quote(const struct last_line *line, struct buf *out)
{
    struct last_line shown = *line;

    shown.size = last_line_text(line).left;
    if (shown.size) {
        utf8_make_printable(shown.text, shown.size);
        buf_printf(out, ", \"%.*s\"", (int)shown.size, shown.text);
    }
}
