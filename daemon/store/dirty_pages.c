#include "store/dirty_pages.h"

#include "base/mem.h"
#include "base/minmax.h"

enum {
    KEPT_BYTES = 2 << 20,
    POOL_PAGES_MAX = 1 << 17, /* LMDB writes further pages to the file before the commit */
    STEP_PAGES = 128,
};

/* Dirties the same STEP_PAGES pages at each call, by writing values so large that each gets its own
 * page. Returns LMDB's code. */
static int dirty_scratch_pages(const struct store_env *env, MDB_txn *txn)
{
    int rc = 0;

    for (unsigned i = 0; rc == 0 && i < STEP_PAGES; i++) {
        uint8_t name[] = {0, (uint8_t)i}; /* no named record begins with a zero */
        MDB_val key = {sizeof name, name};
        MDB_val value = {(size_t)env->page_size / 4 * 3, NULL};

        rc = mdb_put(txn, env->named_records_dbi, &key, &value, MDB_RESERVE);
    }
    return rc;
}

static int free_some_pooled_pages(const struct store_env *env, MDB_txn *parent)
{
    MDB_txn *nested;
    const int rc = mdb_txn_begin(env->mdb, parent, 0, &nested);

    return rc ? rc : store_env_end_txn(&nested, dirty_scratch_pages(env, nested));
}

void store_dirty_pages_free(const struct store_env *env, uint64_t bytes)
{
    const uint64_t pages = min_u64(bytes / env->page_size, POOL_PAGES_MAX);
    MDB_txn *parent;

    if (bytes <= KEPT_BYTES || mdb_txn_begin(env->mdb, NULL, 0, &parent) != 0) {
        return;
    }
    int rc = dirty_scratch_pages(env, parent);
    for (uint64_t done = 0; rc == 0 && done < pages; done += STEP_PAGES) {
        rc = free_some_pooled_pages(env, parent);
    }
    mdb_txn_abort(parent);
    mem_record_freed(pages * env->page_size);
}
