/* row.h - one row of the state in LMDB, whose keys have at most 511 bytes. A row with a longer key has
 * a short name, and its key is in the value:
 *
 *   name    0xff, u64 hash of the key, u64 number among the rows with that hash (big-endian)
 *   value   u16 size of the key (little-endian), the key, the row's value
 *
 * Threads: that of the transaction. For this directory only. */
#ifndef RAFTD_STORE_ROW_H
#define RAFTD_STORE_ROW_H

#include <lmdb.h>

#include "store/pages.h"
#include "store/store.h"

struct store_tally { /* the rows that a scrub has counted so far */
    const struct store_auditor *auditor;
    void *audit;
    const struct store_part *part; /* has the name of the last one */
    bool is_void;                  /* the rows have changed in a way that it could not follow */
};

/* Counts a row as LMDB has it, or with `is_gone` takes it out. */
void store_tally_count(const struct store_tally *tally, struct cursor name, struct cursor value,
                       bool is_gone);

/* Returns LMDB's code. If `tally` is not NULL, it stays true to the rows. */
int store_row_write(MDB_txn *txn, MDB_dbi dbi, const struct store_row *row,
                    const struct store_tally *tally);
struct store_row store_row_read(MDB_val name, MDB_val value); /* borrows */
size_t store_row_size(const struct store_row *row);           /* of its name and value */

#endif
