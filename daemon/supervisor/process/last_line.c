#include "supervisor/process/last_line.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/utf8.h"

bool last_line_read(int fd, struct last_line *line)
{
    static char text[65536];
    ssize_t n = read(fd, text, sizeof text);

    for (ssize_t i = 0; i < n; i++) {
        if (text[i] == '\n' || text[i] == '\r') {
            line->is_complete = true;
        } else if (line->is_complete && !isspace((unsigned char)text[i])) {
            *line = (struct last_line){.text = {text[i]}, .size = 1};
        } else if (!line->is_complete && line->size < sizeof line->text - 1) {
            line->text[line->size++] = text[i];
        }
    }
    return n > 0;
}

void last_line_append(struct last_line *line, char *text, size_t size)
{
    size_t used = strlen(text);

    while (line->size > LINE_SIZE - 4 && !utf8_is_valid(line->text, line->size)) {
        line->text[--line->size] = 0; /* a character was cut */
    }
    if (line->size) {
        utf8_make_printable(line->text, line->size);
        (void)snprintf(text + used, size - used, ", \"%s\"", line->text);
    }
}
