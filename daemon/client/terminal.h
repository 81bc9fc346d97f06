/* terminal.h - text for people: safe characters, tables, line breaks, colours. Threads: any. */
#ifndef RAFTD_CLIENT_TERMINAL_H
#define RAFTD_CLIENT_TERMINAL_H

#include <stddef.h>
#include <stdint.h>
#include <wchar.h>

#include "base/buf.h"

/* Append a text that may hold anything. Control characters become '?'. */
void terminal_safe(struct buf *out, const char *text);
/* The same for a formatted text. A newline at the end of the format stays. */
void terminal_printf(struct buf *out, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Append any bytes on one line, so that they can be read back: \n, \t, \\ and \xHH. */
void terminal_escaped(struct buf *out, const void *data, size_t size);
/* The same for a name in a message. It escapes U+0080 to U+009F also if stdout is no terminal. */
void terminal_label(struct buf *out, const void *data, size_t size);

/* Take the widths of characters from the user's locale. Before that, each takes one column. Call it
 * only while the process has one thread. */
void terminal_use_locale(void);

/* Read the next character of a UTF-8 text. '?': the locale cannot show it. */
wchar_t terminal_take(const char **text);

/* The number of columns that a text takes. */
size_t terminal_width(const char *text);

/* Append a text. If it is wider than `columns`, it ends with dots in that column. */
void terminal_cut(struct buf *out, const char *text, size_t columns);

void terminal_fill(struct buf *out, char c, size_t count);

/* Is standard output a terminal with colours, and is NO_COLOR unset? */
bool terminal_has_colour(void);

/* The width of the terminal that standard output is. 0: it is none, and lines may have any
 * length. */
size_t terminal_columns(void);

/* Break the lines from the byte `begin` on that are longer than `columns` (0: do nothing) at
 * blanks. The next line starts in column `indent`. */
void terminal_wrap(struct buf *out, size_t begin, size_t indent, size_t columns);

/* A table. Each column is as wide as its widest cell, and no line ends with blanks. */
enum { TABLE_COLUMNS_MAX = 12 };
struct table {
    uint32_t columns;
    bool right[TABLE_COLUMNS_MAX]; /* aligned right, for numbers */
    /* 0: any width. A wider table gets narrow gaps, and then loses the columns in `spare`. */
    size_t width_max;
    uint8_t spare[TABLE_COLUMNS_MAX];  /* in this order; 0 ends the list */
    uint8_t cut_to[TABLE_COLUMNS_MAX]; /* before that, cells are cut down to this; 0: never */
    bool keeps_ends;  /* cells are cut in the middle, because paths differ at their ends */
    struct buf cells; /* row by row, each ends with a NUL */
};
/* Add the first row, which sets the number of columns. `heads` ends with NULL. */
void table_heads(struct table *t, const char *const *heads);
/* Add the next cell. Its text is made safe for a terminal. */
void table_cell(struct table *t, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Append the table to `out` and free it. */
void table_end(struct table *t, struct buf *out);

#endif
