/* cells.h - names and values as the lists show them. Threads: any. */
#ifndef RAFTD_RAFTCTL_TOP_CELLS_H
#define RAFTD_RAFTCTL_TOP_CELLS_H

#include <jansson.h>

#include "client/terminal.h"

/* Append the exact bytes of the name of a lock. */
void cell_put_name(const json_t *row, struct buf *out);

/* Append the bytes of a field, escaped. "-": it is absent or empty. */
void cell_put_bytes(const json_t *row, const char *field, struct buf *out);
void cell_bytes(struct table *t, const json_t *row, const char *field);

/* Add `text` as the next cell, and free it. "-": it is empty. */
void cell_take(struct table *t, struct buf *text);

/* The first row that has this value in a field, or NULL. */
const json_t *cell_find_row(const json_t *rows, const char *field, const json_t *value);

#endif
