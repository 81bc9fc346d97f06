/* cells.h - formats names and values for the cells of tables. Threads: any. */
#ifndef RAFTD_RAFTCTL_TOP_CELLS_H
#define RAFTD_RAFTCTL_TOP_CELLS_H

#include <jansson.h>

#include "client/terminal.h"

/* Appends the exact bytes of a lock's name. */
void cell_put_raw_lock_name(const json_t *row, struct buf *out);

/* Appends the bytes of a field with escapes, or "-" if the field is absent or empty. */
void cell_put_escaped_field(const json_t *row, const char *field, struct buf *out);
void cell_add_escaped_field(struct table *t, const json_t *row, const char *field);

/* Adds `text` as the next cell of the table, or "-" if it is empty, and frees it. */
void cell_add_and_free(struct table *t, struct buf *text);

/* Returns the first row whose `field` has this value, or NULL. */
const json_t *find_row_by_field(const json_t *rows, const char *field, const json_t *value);

#endif
