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

#include "store/store.h"

int store_row_write(MDB_txn *txn, MDB_dbi dbi, const struct store_row *row); /* LMDB's code */
struct store_row store_row_read(MDB_val name, MDB_val value);                /* borrows */
size_t store_row_size(const struct store_row *row); /* of its name and value */

#endif
