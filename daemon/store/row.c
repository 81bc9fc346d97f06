#include "store/row.h"

#include <endian.h>
#include <string.h>

#include "base/crc.h"

enum { SHORT_MAX = 511, LONG_MARK = 0xff, HASH_END = 9, NAME_SIZE = 17, SIZE_BYTES = 2 };

/* Wraps const data in an MDB_val. LMDB only reads the data of a put, but its types are not
 * const. */
static MDB_val val(const void *data, size_t size)
{
    union {
        const void *read_only;
        void *data;
    } as = {.read_only = data};

    return (MDB_val){size, as.data};
}

static bool is_long(const struct store_row *row)
{
    return row->key_size > SHORT_MAX || (row->key_size && *(const uint8_t *)row->key == LONG_MARK);
}

size_t store_row_size(const struct store_row *row)
{
    return row->key_size + row->value_size + (is_long(row) ? NAME_SIZE + SIZE_BYTES : 0);
}

/* A damaged row with a long key is returned under its stored name, which the state then rejects. */
struct store_row store_row_read(MDB_val name, MDB_val value)
{
    const struct store_row plain = {name.mv_data, name.mv_size, value.mv_data, value.mv_size,
                                    false};

    if (!is_long(&plain)) {
        return plain;
    }
    struct cursor c = cursor_over(value.mv_data, value.mv_size);
    const size_t key_size = cursor_u16(&c);
    const uint8_t *key = cursor_bytes(&c, key_size);
    return c.bad ? plain : (struct store_row){key, key_size, c.data, c.left, false};
}

/* Finds the short name under which a row with a long key is stored, or else a free name. Collisions
 * are handled because clients can choose keys with equal hashes. Returns LMDB's code. */
static int find_name(MDB_txn *txn, MDB_dbi dbi, const struct store_row *row,
                     uint8_t name[NAME_SIZE])
{
    const uint64_t hash = htobe64(hash64(0, row->key, row->key_size));
    MDB_val at = {HASH_END, name}, value;
    MDB_cursor *cursor;
    uint64_t number = 0;
    int rc = mdb_cursor_open(txn, dbi, &cursor);

    if (rc != 0) {
        return rc;
    }
    name[0] = LONG_MARK;
    memcpy(name + 1, &hash, sizeof hash);
    rc = mdb_cursor_get(cursor, &at, &value, MDB_SET_RANGE);
    while (rc == 0 && at.mv_size == NAME_SIZE && memcmp(at.mv_data, name, HASH_END) == 0) {
        const struct store_row other = store_row_read(at, value);

        memcpy(&number, (const uint8_t *)at.mv_data + HASH_END, sizeof number);
        if (other.key_size == row->key_size && memcmp(other.key, row->key, row->key_size) == 0) {
            break;
        }
        number = htobe64(be64toh(number) + 1);
        rc = mdb_cursor_get(cursor, &at, &value, MDB_NEXT);
    }
    mdb_cursor_close(cursor);
    memcpy(name + HASH_END, &number, sizeof number);
    return rc == MDB_NOTFOUND ? 0 : rc;
}

void store_tally_count(const struct store_tally *tally, struct cursor name, struct cursor value,
                       bool is_gone)
{
    struct store_row row = store_row_read(val(name.data, name.left), val(value.data, value.left));

    row.deleted = is_gone;
    tally->auditor->count(tally->audit, &row);
}

/* Corrects the tally for a row that is about to be written, if the scrub has passed its name. */
static void recount(MDB_txn *txn, MDB_dbi dbi, const struct store_row *row,
                    const struct store_tally *tally)
{
    const struct cursor name = cursor_over(row->key, row->key_size);
    const MDB_val last = val(tally->part->key, tally->part->key_size);
    MDB_val key = val(row->key, row->key_size), old;

    if (mdb_cmp(txn, dbi, &key, &last) > 0) {
        return;
    }
    if (mdb_get(txn, dbi, &key, &old) == 0) {
        store_tally_count(tally, name, cursor_over(old.mv_data, old.mv_size), true);
    }
    if (!row->deleted) {
        store_tally_count(tally, name, cursor_over(row->value, row->value_size), false);
    }
}

static int write_plain(MDB_txn *txn, MDB_dbi dbi, const struct store_row *row,
                       const struct store_tally *tally)
{
    MDB_val key = val(row->key, row->key_size), value = val(row->value, row->value_size);

    if (tally) {
        recount(txn, dbi, row, tally);
    }
    if (!row->deleted) {
        return mdb_put(txn, dbi, &key, &value, 0);
    }
    int rc = mdb_del(txn, dbi, &key, NULL);
    return rc == MDB_NOTFOUND ? 0 : rc; /* it was added and deleted between two checkpoints */
}

int store_row_write(MDB_txn *txn, MDB_dbi dbi, const struct store_row *row,
                    const struct store_tally *tally)
{
    uint8_t name[NAME_SIZE];
    struct buf value = BUF_INIT;

    if (!is_long(row)) {
        return write_plain(txn, dbi, row, tally);
    }
    buf_put_u16(&value, (uint16_t)row->key_size);
    buf_put(&value, row->key, row->key_size);
    buf_put(&value, row->value, row->deleted ? 0 : row->value_size);
    int rc = find_name(txn, dbi, row, name);
    if (rc == 0) {
        rc = write_plain(txn, dbi,
                         &(struct store_row){name, NAME_SIZE, value.data, value.size, row->deleted},
                         tally);
    }
    buf_done(&value);
    return rc;
}
