#include "store/rows.h"

#include "base/err.h"
#include "base/minmax.h"
#include "store/fault.h"
#include "store/mapped.h"
#include "store/row.h"

#define GROWTH_MIN_BYTES (UINT64_C(64) << 20) /* the file may always grow by this */

/* Larger states may make the file grow by this many times their size. A checkpoint may replace
 * every page although little has changed, and a reader for a slow link stays open during several
 * checkpoints. */
enum { GROWTH_TIMES = 4 };

struct store_snapshot {
    const struct store_rows *rows;
    MDB_txn *txn;
    MDB_cursor *cursor;
    struct store_mapped_pages mapped_pages;
    uint64_t pages_at_open;    /* pages of the file */
    uint64_t growth_pages_max; /* pages by which it may grow */
};

static uint64_t file_pages(const struct store_snapshot *s)
{
    MDB_envinfo info;

    return mdb_env_info(s->rows->env->mdb, &info) == 0 ? info.me_last_pgno : 0;
}

static uint64_t allowed_growth_pages(const struct store_snapshot *s)
{
    MDB_stat stat;
    uint64_t bytes = GROWTH_TIMES * store_env_database_bytes(s->txn, s->rows->dbi);

    if (mdb_stat(s->txn, s->rows->dbi, &stat) != 0) {
        return 0;
    }
    return max_u64(bytes, GROWTH_MIN_BYTES) / stat.ms_psize;
}

struct store_snapshot *store_rows_open_snapshot(const struct store_rows *rows,
                                                struct store_applied *applied)
{
    struct store_snapshot *s = mem_zalloc(sizeof *s);

    *applied = (struct store_applied){0};
    s->rows = rows;
    int rc = mdb_txn_begin(rows->env->mdb, NULL, MDB_RDONLY, &s->txn);
    rc = rc ? rc : mdb_cursor_open(s->txn, rows->dbi, &s->cursor);
    if (rc != 0) {
        (void)store_fault_report_running("the state cannot be read", rows->env->path, rc);
    } else if (store_rows_read_applied(rows, s->txn, applied) == 0 &&
               applied->last_entry.index != 0) {
        s->pages_at_open = file_pages(s);
        s->growth_pages_max = allowed_growth_pages(s);
        return s;
    }
    store_snapshot_close(s);
    return NULL;
}

int store_snapshot_next(struct store_snapshot *s, struct store_row *out)
{
    MDB_val key;
    MDB_val value;

    if (file_pages(s) > s->pages_at_open + s->growth_pages_max) {
        return -RD_ENOT_READY;
    }
    int rc = mdb_cursor_get(s->cursor, &key, &value, MDB_NEXT);
    if (rc == MDB_NOTFOUND) {
        return 0;
    }
    if (rc != 0) {
        return store_fault_report_running("the state cannot be read", s->rows->env->path, rc);
    }
    store_mapped_track_value(&s->mapped_pages, value);
    *out = store_row_read(key, value);
    return 1;
}

void store_snapshot_close(struct store_snapshot *s)
{
    if (s->cursor) {
        mdb_cursor_close(s->cursor);
    }
    if (s->txn) {
        mdb_txn_abort(s->txn);
    }
    mem_free(s);
}
