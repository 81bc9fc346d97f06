/* picture.h - lines of text, each with one style. Threads: any. Ownership: a picture owns its lines
 * until picture_done(). */
#ifndef RAFTD_RAFTCTL_TOP_PICTURE_H
#define RAFTD_RAFTCTL_TOP_PICTURE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

enum line_style {
    STYLE_PLAIN,
    STYLE_BAR, /* the first and the last line */
    STYLE_HEAD,
    STYLE_GOOD,
    STYLE_WARNING,
    STYLE_ALARM,
    STYLE_FAULTY, /* these two are for a row of a list */
    STYLE_DOUBTFUL,
    STYLE_CURSOR,
    STYLE_OLD,
    STYLE_COUNT,
};

struct styled_line {
    enum line_style style;
    char *text; /* UTF-8 */
};

struct styled_lines {
    size_t max_width; /* longer lines are cut; 0: no limit */
    struct styled_line *lines;
    uint32_t count, capacity;
};

/* Adds one line, which must be safe for a terminal, cut to the picture's width. */
void picture_add_line(struct styled_lines *p, enum line_style style, const char *line);

/* Adds the lines of `text`, and frees it. */
void picture_add_text_and_free(struct styled_lines *p, enum line_style style, struct buf *text);

/* Adds the lines of `text`, and frees it. Long lines continue in column `indent` of the next
 * line. */
void picture_add_wrapped_text(struct styled_lines *p, enum line_style style, struct buf *text,
                              size_t indent);

/* Adds up to `count` lines of another picture, from line `first` on. */
void picture_copy_lines(struct styled_lines *p, const struct styled_lines *from, uint32_t first,
                        uint32_t count);

/* Sets the number of lines, by removing lines at the end or adding empty ones. */
void picture_set_line_count(struct styled_lines *p, uint32_t count);

/* Appends the picture's lines without their styles. */
void picture_put_plain_text(const struct styled_lines *p, struct buf *out);

void picture_done(struct styled_lines *p);

#endif
