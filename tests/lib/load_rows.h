/* load_rows.h - gives a new state the rows of another one. Threads: any. */
#ifndef RAFTD_TESTS_LIB_LOAD_ROWS_H
#define RAFTD_TESTS_LIB_LOAD_ROWS_H

#include "core/state/state.h"

/* Leaves out deleted rows, as the store does. Returns the first error of state_load_row(), or 0. */
static inline int load_rows(struct state *s, const struct state_rows *rows)
{
    int err = 0;

    for (uint32_t i = 0; i < rows->count && err == 0; i++) {
        const struct state_row *row = &rows->rows[i];
        if (!row->deleted) {
            err = state_load_row(s, rows->bytes.data + row->key_offset, row->key_size,
                                 rows->bytes.data + row->value_offset, row->value_size);
        }
    }
    return err;
}

#endif
