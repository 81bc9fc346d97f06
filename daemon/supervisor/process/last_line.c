#include "supervisor/process/last_line.h"

#include <ctype.h>
#include <string.h>

#include "base/utf8.h"

/* Ends a full line with an ellipsis, in place of its last characters. */
static void truncate_with_ellipsis(struct last_line *line)
{
    static const char ellipsis[] = "...";
    enum { CONTINUATIONS_MAX = 3 }; /* bytes in a character of UTF-8 */

    line->size -= strlen(ellipsis);
    for (int i = 0; i < CONTINUATIONS_MAX && (line->text[line->size] & 0xc0) == 0x80; i++) {
        line->size--;
    }
    memcpy(line->text + line->size, ellipsis, sizeof ellipsis);
    line->size += strlen(ellipsis);
    line->is_truncated = true;
}

void last_line_feed(struct last_line *line, const char *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (text[i] == '\n' || text[i] == '\r') {
            line->is_complete = true;
        } else if (line->is_complete || !line->size) {
            if (!isspace((unsigned char)text[i])) {
                *line = (struct last_line){.text = {text[i]}, .size = 1};
            }
        } else if (!line->is_truncated && line->size < sizeof line->text - 1) {
            line->text[line->size++] = text[i];
        } else if (!line->is_truncated && !isspace((unsigned char)text[i])) {
            truncate_with_ellipsis(line);
        }
    }
}

struct cursor last_line_text(const struct last_line *line)
{
    return cursor_over(line->text, line->size);
}

void last_line_quote(const struct last_line *line, struct buf *out)
{
    struct last_line shown = *line;

    if (shown.size) {
        utf8_make_printable(shown.text, shown.size);
        buf_printf(out, ", \"%.*s\"", (int)shown.size, shown.text);
    }
}
