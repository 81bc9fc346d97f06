#include "store/rlog.h"

#include <string.h>

#include "base/check.h"
#include "base/err.h"
#include "base/log.h"
#include "core/raft/types.h"
#include "store/fault.h"
#include "store/long_work.h"
#include "store/mapped.h"
#include "store/record.h"

static_assert(sizeof(size_t) == sizeof(raft_index), "MDB_INTEGERKEY takes keys of size_t");

static raft_index key_to_index(const MDB_val *key)
{
    raft_index index = 0;

    if (key->mv_size == sizeof index) {
        memcpy(&index, key->mv_data, sizeof index);
    }
    return index; /* 0 is never valid: every reader compares with the index it expects */
}

static MDB_val index_to_key(raft_index *index)
{
    return (MDB_val){sizeof *index, index};
}

/* Gets the index of the first or last entry, as `end` says, or 0 if the log is empty. Returns
 * LMDB's code. */
static int first_or_last_index(MDB_cursor *cursor, MDB_cursor_op end, raft_index *out)
{
    MDB_val key;
    MDB_val value;
    int rc = mdb_cursor_get(cursor, &key, &value, end);

    if (rc == 0) {
        *out = key_to_index(&key);
    } else if (rc == MDB_NOTFOUND) {
        *out = 0;
        rc = 0;
    }
    return rc;
}

int store_rlog_bounds(MDB_txn *txn, MDB_dbi dbi, raft_index *first, raft_index *last)
{
    MDB_cursor *cursor;
    int rc = mdb_cursor_open(txn, dbi, &cursor);

    if (rc != 0) {
        return rc;
    }
    rc = first_or_last_index(cursor, MDB_FIRST, first);
    if (rc == 0) {
        rc = first_or_last_index(cursor, MDB_LAST, last);
    }
    mdb_cursor_close(cursor);
    return rc;
}

/* ---- Writing ---- */

/* Deletes log records up to the index `last`, beginning where the cursor operation `first` leads.
 * After a deletion the cursor is before the next record, so MDB_NEXT skips none. */
static int delete_records(MDB_cursor *cursor, MDB_val *key, MDB_cursor_op first, raft_index last)
{
    MDB_val value;
    int rc = mdb_cursor_get(cursor, key, &value, first);

    while (rc == 0 && key_to_index(key) <= last) {
        rc = mdb_cursor_del(cursor, 0);
        if (rc == 0) {
            rc = mdb_cursor_get(cursor, key, &value, MDB_NEXT);
        }
    }
    return rc == MDB_NOTFOUND ? 0 : rc;
}

static int truncate_log_from(MDB_cursor *cursor, raft_index first, raft_index base)
{
    raft_index last;
    MDB_val key = index_to_key(&first);
    int rc = first_or_last_index(cursor, MDB_LAST, &last);

    if (rc != 0) {
        return rc;
    }
    last = last ? last : base;
    rd_assert(first > base && first <= last + 1); /* a gap would be a lost entry */
    return first > last ? 0 : delete_records(cursor, &key, MDB_SET_RANGE, UINT64_MAX);
}

static int append(MDB_cursor *cursor, const struct raft_entry *entry)
{
    raft_index index = entry->index;
    MDB_val key = index_to_key(&index);
    MDB_val value = {store_record_entry_size(entry), NULL};
    int rc = mdb_cursor_put(cursor, &key, &value, MDB_APPEND | MDB_RESERVE);

    if (rc == 0) {
        store_record_put_entry(entry, value.mv_data);
    }
    return rc;
}

int store_rlog_read_base(const struct store_env *env, MDB_txn *txn, struct raft_log_point *out)
{
    MDB_val value;
    int rc = store_env_get(env, txn, STORE_NAME_BASE, &value);

    *out = (struct raft_log_point){0};
    if (rc == MDB_NOTFOUND) {
        return 0;
    }
    if (rc != 0) {
        return store_fault_report("the beginning of the log cannot be read", env->path, rc);
    }
    const char *why = store_record_get_base(value.mv_data, value.mv_size, out);
    if (why) {
        log_error("store", "the record of where the log begins is damaged",
                  LOG_STR("path", env->path), LOG_STR("reason", why),
                  LOG_STR("do", STORE_FAULT_DAMAGED));
    }
    return why ? -RD_ECORRUPT : 0;
}

static int put_base(const struct store_env *env, MDB_txn *txn, const struct raft_log_point *base)
{
    struct buf record = BUF_INIT;

    store_record_put_base(base, &record);
    int rc = store_env_put(env, txn, STORE_NAME_BASE, record.data, record.size);
    buf_done(&record);
    return rc;
}

static int trim_log(const struct store_env *env, MDB_txn *txn, MDB_dbi dbi, MDB_cursor *cursor,
                    const struct store_batch *batch)
{
    MDB_val key;
    int rc = batch->clears_log ? mdb_drop(txn, dbi, 0)
                               : delete_records(cursor, &key, MDB_FIRST, batch->trim_to->index);

    return rc ? rc : put_base(env, txn, batch->trim_to);
}

static int replace_entries(const struct store_env *env, MDB_txn *txn, MDB_cursor *cursor,
                           const struct store_batch *batch)
{
    struct raft_log_point base;

    if (store_rlog_read_base(env, txn, &base)) {
        return MDB_CORRUPTED;
    }
    int rc = truncate_log_from(cursor, batch->first_index, base.index);
    raft_point_done(&base);
    for (uint32_t i = 0; rc == 0 && i < batch->entries_count; i++) {
        rd_assert(batch->entries[i].index == batch->first_index + i);
        rc = append(cursor, &batch->entries[i]);
    }
    return rc;
}

int store_rlog_write(const struct store_env *env, MDB_txn *txn, MDB_dbi dbi,
                     const struct store_batch *batch)
{
    MDB_cursor *cursor;
    int rc = mdb_cursor_open(txn, dbi, &cursor);

    if (rc != 0) {
        return rc;
    }
    if (batch->trim_to) {
        rc = trim_log(env, txn, dbi, cursor, batch);
    }
    if (rc == 0 && batch->first_index != 0) {
        rc = replace_entries(env, txn, cursor, batch);
    }
    mdb_cursor_close(cursor);
    return rc;
}

/* ---- Reading ---- */

int store_reader_open(const struct store_env *env, MDB_dbi dbi, struct store_log_reader *out)
{
    struct store_log_reader r = {.env = env};
    int rc = mdb_txn_begin(env->mdb, NULL, MDB_RDONLY, &r.txn);

    if (rc != 0) {
        return rc;
    }
    rc = mdb_cursor_open(r.txn, dbi, &r.cursor);
    if (rc != 0) {
        mdb_txn_abort(r.txn);
        return rc;
    }
    mdb_txn_reset(r.txn);
    *out = r;
    return 0;
}

void store_reader_close(struct store_log_reader *r)
{
    if (r->txn) {
        mdb_cursor_close(r->cursor);
        mdb_txn_abort(r->txn);
    }
    *r = (struct store_log_reader){0};
}

int store_reader_begin(struct store_log_reader *r)
{
    int rc = mdb_txn_renew(r->txn);

    if (rc == 0) {
        rc = mdb_cursor_renew(r->txn, r->cursor);
        if (rc != 0) {
            mdb_txn_reset(r->txn);
        }
    }
    return rc;
}

void store_reader_end(struct store_log_reader *r)
{
    mdb_txn_reset(r->txn);
}

static int report_bad_entry(const struct store_log_reader *r, raft_index index, const char *why)
{
    log_error("store", "a log entry cannot be trusted", LOG_STR("path", r->env->path),
              LOG_U64("index", index), LOG_STR("reason", why), LOG_STR("do", STORE_FAULT_DAMAGED));
    return -RD_ECORRUPT;
}

struct store_log_walk store_walk_init_after(const struct raft_log_point *base, raft_term term_max)
{
    return (struct store_log_walk){.next_index = base->index + 1,
                                   .previous_term = base->term,
                                   .previous_chain_hash = base->chain_hash,
                                   .term_max = term_max};
}

/* Checks the index, term and chain value of `entry` against the previous entry, and advances.
 * Returns NULL, or why it is not the next entry of this log. */
static const char *verify_next_entry(struct store_log_walk *w, const struct raft_entry *entry)
{
    if (entry->index != w->next_index) {
        return "the entry is missing";
    }
    if (entry->term < w->previous_term) {
        return "its term is below the term of the entry before";
    }
    if (entry->term > w->term_max) {
        return "its term is above the saved term";
    }
    if (!w->is_chain_hash_unknown &&
        raft_next_chain_hash(w->previous_chain_hash, entry) != entry->chain_hash) {
        return "its chain does not continue the entry before";
    }
    w->next_index++;
    w->previous_term = entry->term;
    w->previous_chain_hash = entry->chain_hash;
    w->is_chain_hash_unknown = false;
    return NULL;
}

const char *store_walk_verify_next(struct store_log_walk *w, raft_index index, struct cursor record,
                                   struct raft_entry *out)
{
    struct store_entry_view view;

    if (index != w->next_index) {
        return "the entry is missing";
    }
    const char *why = store_record_get_entry(index, record.data, record.left, &view);
    if (why) {
        return why;
    }
    *out = store_record_view_to_entry(w->next_index, &view);
    why = verify_next_entry(w, out);
    if (why) {
        blob_unref(out->data);
    }
    return why;
}

bool store_rlog_can_drop_entry(const struct raft_log_point *applied, raft_index index)
{
    return applied && index <= applied->index;
}

void store_rlog_warn_of_drop(const char *path, const struct store_bad_entry *bad)
{
    log_warning("store",
                "a log entry cannot be trusted, but the state on disk has it: the log begins after "
                "that from now on",
                LOG_STR("path", path), LOG_U64("index", bad->index), LOG_STR("reason", bad->why),
                LOG_U64("first", bad->applied_index + 1), LOG_STR("do", "check the disk"));
}

static int drop_or_refuse_bad_entry(const struct store_log_reader *r,
                                    const struct store_verify_basis *trust, raft_index index,
                                    const char *why)
{
    if (!store_rlog_can_drop_entry(trust->applied, index)) {
        return report_bad_entry(r, index, why);
    }
    store_rlog_warn_of_drop(r->env->path,
                            &(struct store_bad_entry){index, why, trust->applied->index});
    return 1;
}

static int verify_lmdb_entries(struct store_log_reader *r, const struct store_verify_basis *trust,
                               struct store_log_walk *w, store_entry_cb *cb, void *arg)
{
    MDB_val key;
    MDB_val value;
    struct store_mapped_pages mapped = {0};
    raft_index last = 0;
    int rc = first_or_last_index(r->cursor, MDB_LAST, &last);

    if (rc == 0) {
        rc = mdb_cursor_get(r->cursor, &key, &value, MDB_FIRST);
    }
    for (; rc == 0 && w->next_index != trust->journal_tail.first_index;
         rc = mdb_cursor_get(r->cursor, &key, &value, MDB_NEXT)) {
        struct raft_entry entry;
        const char *why = store_walk_verify_next(w, key_to_index(&key),
                                                 cursor_over(value.mv_data, value.mv_size), &entry);
        if (why) {
            return drop_or_refuse_bad_entry(r, trust, w->next_index, why);
        }
        store_mapped_track_value(&mapped, value);
        int code = cb(arg, &entry);
        blob_unref(entry.data);
        if (code == 0) {
            code = store_long_work_report("verifying the log", "entries",
                                          entry.index - trust->log_base->index,
                                          last - trust->log_base->index);
        }
        if (code != 0) {
            return code;
        }
    }
    return rc == 0 || rc == MDB_NOTFOUND
               ? 0
               : store_fault_report_running("the log cannot be read", r->env->path, rc);
}

int store_rlog_verify(struct store_log_reader *r, const struct store_verify_basis *trust,
                      store_entry_cb *cb, void *arg)
{
    struct store_log_walk walk = store_walk_init_after(trust->log_base, trust->term_max);
    int rc = store_reader_begin(r);

    if (rc != 0) {
        return store_fault_report("the log cannot be read", r->env->path, rc);
    }
    int code = verify_lmdb_entries(r, trust, &walk, cb, arg);
    store_reader_end(r);
    for (uint32_t i = 0; code == 0 && i < trust->journal_tail.entries_count; i++) {
        const char *why = verify_next_entry(&walk, &trust->journal_tail.entries[i]);

        code = why ? drop_or_refuse_bad_entry(r, trust, walk.next_index, why)
                   : cb(arg, &trust->journal_tail.entries[i]);
    }
    return code;
}

/* Logs that an entry which the Raft core needs is missing or damaged, and exits. The service
 * manager may restart raftd, and the next start finds out whether the entry is still needed. */
[[noreturn]] static void die_of_bad_entry(const struct store_log_reader *r, raft_index index,
                                          const char *why)
{
    log_error("store", "a log entry cannot be trusted, raftd ends", LOG_STR("path", r->env->path),
              LOG_U64("index", index), LOG_STR("reason", why),
              LOG_STR("do",
                      "check the disk, start raftd again: an entry that the state on disk has is "
                      "dropped, and with any other raftd refuses to start"));
    log_exit(RD_EXIT_IO);
}

static struct store_entry_view decode_entry_or_exit(const struct store_log_reader *r,
                                                    raft_index index, const MDB_val *key,
                                                    const MDB_val *value)
{
    struct store_entry_view view = {0};
    const char *why = "the entry is missing";

    if (key_to_index(key) == index) {
        why = store_record_get_entry(index, value->mv_data, value->mv_size, &view);
    }
    if (why) {
        die_of_bad_entry(r, index, why);
    }
    return view;
}

uint32_t store_rlog_load(struct store_log_reader *r, raft_index first, uint32_t count_max,
                         uint64_t bytes_max, struct raft_entry *out)
{
    MDB_val key = index_to_key(&first);
    MDB_val value;
    uint32_t count = 0;
    uint64_t bytes = 0;
    int rc = store_reader_begin(r);

    if (rc == 0) {
        rc = mdb_cursor_get(r->cursor, &key, &value, MDB_SET_KEY);
    }
    for (; rc == 0; rc = mdb_cursor_get(r->cursor, &key, &value, MDB_NEXT)) {
        struct store_entry_view view = decode_entry_or_exit(r, first + count, &key, &value);
        bytes += view.payload_size;
        if (count > 0 && bytes > bytes_max) {
            break;
        }
        out[count] = store_record_view_to_entry(first + count, &view);
        if (++count == count_max) {
            break;
        }
    }
    if (rc != 0 && rc != MDB_NOTFOUND) {
        store_fault_die("the log cannot be read, raftd ends", r->env->path, rc);
    }
    if (count == 0) {
        die_of_bad_entry(r, first, "the entry is missing");
    }
    store_reader_end(r);
    return count;
}
