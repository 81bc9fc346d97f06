/* cells.h - times and bytes as the lists show them. Threads: any. */
#ifndef RAFTD_RAFTCTL_TOP_CELLS_H
#define RAFTD_RAFTCTL_TOP_CELLS_H

#include <jansson.h>

#include "raftctl/client/terminal.h"

/* A time of the wall clock in the local zone. It has no date if it is on the day of `now_ms`. */
struct list_time {
    char text[32];
};
struct list_time list_time(uint64_t at_ms, uint64_t now_ms);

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
