/* terminal.h - text for people: safe characters, tables, line breaks, colours. Threads: any. */
#ifndef RAFTD_CLIENT_TERMINAL_H
#define RAFTD_CLIENT_TERMINAL_H

#include <stddef.h>
#include <stdint.h>
#include <wchar.h>

#include "base/buf.h"

/* Appends an untrusted text, with each control character replaced by '?'. */
void terminal_put_safe(struct buf *out, const char *text);
/* Appends a formatted text, with each control character replaced by '?'. A newline at the end of
 * the format is kept. */
void terminal_printf(struct buf *out, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Appends arbitrary bytes on one line, escaped with \n, \t, \\ and \xHH so that they can be read
 * back. */
void terminal_put_escaped(struct buf *out, const void *data, size_t size);
/* Appends a name for a message, escaped as by terminal_put_escaped(). The control characters
 * U+0080 to U+009F are escaped even if stdout is not a terminal. */
void terminal_put_escaped_name(struct buf *out, const void *data, size_t size);

/* Loads the user's locale, which supplies the widths of characters. Until then, each character
 * takes one column. Call it only while the process has one thread. */
void terminal_use_locale(void);

/* Returns the next character of a UTF-8 text, or '?' if the locale cannot show it, and advances
 * `*text`. */
wchar_t terminal_next_char(const char **text);

/* Returns the number of terminal columns that a text takes. */
size_t terminal_text_width(const char *text);

/* Appends a text. If it is wider than `columns`, it is cut to that width and ends with dots. */
void terminal_put_truncated(struct buf *out, const char *text, size_t columns);

void terminal_put_repeated(struct buf *out, char c, size_t count);

/* Returns true if stdout is a terminal with colours, and NO_COLOR is not set. */
bool terminal_has_colour(void);

/* Returns the width of the terminal on stdout, or 0 if stdout is not a terminal, so that lines may
 * have any length. */
size_t terminal_columns(void);

/* Wraps the lines in `out`, from the offset `begin` on, at blanks so that they fit into `columns`.
 * Continuation lines are indented by `indent`. Does nothing if `columns` is 0. */
void terminal_wrap(struct buf *out, size_t begin, size_t indent, size_t columns);

/* A table. Each column is as wide as its widest cell, and no line ends with blanks. */
enum { TABLE_COLUMNS_MAX = 12 };
struct table {
    uint32_t column_count;
    bool right_aligned[TABLE_COLUMNS_MAX]; /* aligned right, for numbers */
    /* 0 for no limit. A wider table gets narrow gaps, and then loses the columns in
     * `droppable_columns`. */
    size_t width_max;
    uint8_t
        droppable_columns[TABLE_COLUMNS_MAX]; /* columns to drop, in this order; 0 ends the list */
    /* width to which a column may be cut before any is dropped; 0 for never */
    uint8_t truncation_width[TABLE_COLUMNS_MAX];
    bool truncates_in_middle; /* cells are cut in the middle, because paths differ at their ends */
    struct buf cells;         /* row by row, each ends with a NUL */
};
/* Adds the heading row, which sets the number of columns. `heads` ends with NULL. */
void table_add_headings(struct table *t, const char *const *heads);
/* Adds the next cell to the table. Its text is made safe for a terminal. */
void table_add_cell(struct table *t, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Appends the formatted table to `out`, and frees the table. */
void table_render_and_free(struct table *t, struct buf *out);

#endif
