/* last_line.h - the last line of a script's output that is not blank. Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROCESS_LAST_LINE_H
#define RAFTD_SUPERVISOR_PROCESS_LAST_LINE_H

#include <stddef.h>

#include "base/buf.h"

enum { LINE_SIZE = 200 };

struct last_line { /* holds only the line's beginning. All zeros if there is no line yet */
    char text[LINE_SIZE];
    size_t size;
    bool is_complete;
    bool is_truncated; /* it was too long, so `text` ends with an ellipsis */
};

void last_line_feed(struct last_line *line, const char *text, size_t size); /* feeds more output */
/* Returns the text of the recorded line of output. The cursor points into `line`. */
struct cursor last_line_text(const struct last_line *line);
/* Appends a comma and the line in quotes, if there is a line. */
void last_line_quote(const struct last_line *line, struct buf *out);

#endif
