#include "store/staging.h"

#include <string.h>

#include "store/mapped.h"
#include "store/record.h"

/* LMDB 0.9 (mdb.c) keeps the root and the counts of each named database in a record of the unnamed
 * one, and marks that record with this flag. */
enum { DATABASE_SIZE = 48, NODE_DATABASE = 0x02 };

struct database_record {
    char name[16];
    uint8_t record[DATABASE_SIZE];
};

static int get_database_record(const struct store_env *env, MDB_txn *txn, struct database_record *d)
{
    MDB_val value;
    const int rc = store_env_get(env, txn, d->name, &value);

    if (rc != 0 || value.mv_size != sizeof d->record) {
        return rc ? rc : MDB_INCOMPATIBLE;
    }
    memcpy(d->record, value.mv_data, sizeof d->record);
    return 0;
}

static int put_database_record(MDB_cursor *named, char *name, uint8_t record[DATABASE_SIZE])
{
    return mdb_cursor_put(named, &(MDB_val){strlen(name), name}, &(MDB_val){DATABASE_SIZE, record},
                          NODE_DATABASE);
}

/* Swaps the records that describe the two databases, writing them as LMDB's own commit does. LMDB
 * cannot rename a database, and a copy would need all rows in one transaction. The handles stay
 * valid, because each transaction reads the record of a database when it first uses it. */
int store_staging_swap(const struct store_env *env, MDB_txn *txn)
{
    struct database_record rows = {.name = STORE_NAME_ROWS}, staged = {.name = STORE_NAME_STAGED};
    MDB_cursor *named;
    int rc = get_database_record(env, txn, &rows);

    rc = rc ? rc : get_database_record(env, txn, &staged);
    rc = rc ? rc : mdb_cursor_open(txn, env->named_records_dbi, &named);
    if (rc != 0) {
        return rc;
    }
    rc = put_database_record(named, rows.name, staged.record);
    rc = rc ? rc : put_database_record(named, staged.name, rows.record);
    mdb_cursor_close(named);
    return rc;
}

/* Deletes rows from the first one on, until no large value is left. `reader` follows in a read-only
 * transaction, because only that shows which pages to unmap. */
static int delete_large_values(MDB_txn *txn, MDB_dbi dbi, MDB_cursor *reader)
{
    struct store_mapped_pages mapped = {0};
    MDB_cursor *cursor;
    MDB_stat stat;
    MDB_val key, value;
    int rc = mdb_cursor_open(txn, dbi, &cursor);

    if (rc != 0) {
        return rc;
    }
    while (rc == 0 && (rc = mdb_stat(txn, dbi, &stat)) == 0 && stat.ms_overflow_pages > 0) {
        if (mdb_cursor_get(reader, &key, &value, MDB_NEXT) == 0) {
            store_mapped_track_value(&mapped, value);
        }
        rc = mdb_cursor_get(cursor, &key, &value, MDB_FIRST);
        rc = rc ? rc : mdb_cursor_del(cursor, 0);
    }
    mdb_cursor_close(cursor);
    return rc;
}

/* Deletes the large values first, because with them mdb_drop() would map most of the file. Without
 * them it reads only the branch pages. */
int store_staging_delete_rows(const struct store_env *env, MDB_txn *txn, MDB_dbi dbi,
                              MDB_dbi committed)
{
    MDB_txn *reading;
    MDB_cursor *reader;
    int rc = mdb_txn_begin(env->mdb, NULL, MDB_RDONLY, &reading);

    if (rc != 0) {
        return rc;
    }
    rc = mdb_cursor_open(reading, committed, &reader);
    if (rc == 0) {
        rc = delete_large_values(txn, dbi, reader);
        mdb_cursor_close(reader);
    }
    mdb_txn_abort(reading);
    return rc ? rc : mdb_drop(txn, dbi, 0);
}
