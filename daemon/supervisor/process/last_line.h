/* last_line.h - the last line of a script's output that is not blank. Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROCESS_LAST_LINE_H
#define RAFTD_SUPERVISOR_PROCESS_LAST_LINE_H

#include <stdbool.h>
#include <stddef.h>

enum { LINE_SIZE = 200 };

struct last_line { /* only its beginning. At first, only `is_complete` is set */
    char text[LINE_SIZE];
    size_t size;
    bool is_complete;
};

/* False: nothing was read. One call gets all that a pipe holds. */
bool last_line_read(int fd, struct last_line *line);
/* Appends a comma and the line in quotes to `text`, if there is a line. */
void last_line_append(struct last_line *line, char *text, size_t size);

#endif
