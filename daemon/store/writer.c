#include "store/writer.h"

#include "base/err.h"
#include "store/dirty_pages.h"
#include "store/fault.h"
#include "store/presence.h"
#include "store/rlog.h"
#include "store/shape.h"

/* ---- Log thread ---- */

static int put_batch(const struct store_env *env, MDB_txn *txn, MDB_dbi dbi,
                     const struct store_batch *batch)
{
    const struct store_hard_state hard = store_batch_hard_state(batch);
    uint8_t record[STORE_HARD_SIZE];
    int rc = batch->first_index != 0 || batch->trim_to ? store_rlog_write(env, txn, dbi, batch) : 0;

    store_record_put_hard_state(&hard, record);
    return rc || !batch->has_hard_state
               ? rc
               : store_env_put(env, txn, STORE_NAME_HARD, record, sizeof record);
}

int store_writer_put_commit(const struct store_env *env, MDB_txn *txn, MDB_dbi dbi,
                            const struct store_commit *commit)
{
    uint8_t position[STORE_POSITION_SIZE], identity[STORE_IDENTITY_SIZE];
    int rc = put_batch(env, txn, dbi, &commit->tail);

    rc = rc ? rc : put_batch(env, txn, dbi, &commit->batch);
    if (rc == 0 && commit->journal_position.journal_pages) {
        store_record_put_position(&commit->journal_position, position);
        rc = store_env_put(env, txn, STORE_NAME_POSITION, position, sizeof position);
    }
    if (rc == 0 && commit->identity.format) {
        store_record_put_identity(&commit->identity, identity);
        rc = store_env_put(env, txn, STORE_NAME_FMT, identity, sizeof identity);
    }
    return rc;
}

/* Writes a commit in one transaction, so that all or none of it becomes durable. Returns LMDB's
 * code. */
static int write_commit(const struct store_env *env, MDB_dbi dbi, const struct store_commit *commit)
{
    MDB_txn *txn;
    int rc = store_env_begin_write(env->mdb, &txn);

    return rc ? rc : store_env_end_txn(&txn, store_writer_put_commit(env, txn, dbi, commit));
}

void store_writer_add_space_need(const struct store_writer *w, const struct store_batch *batch,
                                 struct store_space_need *need)
{
    for (uint32_t i = 0; i < batch->entries_count; i++) {
        store_need_add_record(store_record_entry_size(&batch->entries[i]), w->env->page_size, need);
    }
}

static struct store_space_need commit_space_need(const struct store_writer *w,
                                                 const struct store_commit *commit)
{
    struct store_space_need need = {.contiguous_bytes =
                                        (uint64_t)STORE_RESERVE_COMMIT_PAGES * w->env->page_size};

    store_writer_add_space_need(w, &commit->tail, &need);
    store_writer_add_space_need(w, &commit->batch, &need);
    return need;
}

/* Waits without a time limit until there is disk space for the commit's entries. Returns false if
 * the thread is stopped first. To the loop thread, this is like a hung disk. A term and a vote need
 * no new space, because they replace earlier ones. */
static bool wait_for_space(struct store_writer *w, const struct store_commit *commit,
                           const struct store_space_need *need)
{
    bool news = false;

    while ((commit->tail.entries_count || commit->batch.entries_count) &&
           !store_reserve_ensure_space(&w->space_reserve, need, &news)) {
        if (!store_worker_pause(&w->worker, STORE_RESERVE_AGAIN_MS, news)) {
            return false;
        }
        news = false;
    }
    return true;
}

static int run_commit_job(void *arg, const void *job)
{
    struct store_writer *w = arg;
    const struct store_commit *commit = job;
    const struct store_space_need need = commit_space_need(w, commit);

    w->needs_reserve_refill = true;
    if (!wait_for_space(w, commit, &need)) {
        return -RD_EDISK_FULL;
    }
    int code = store_fault_exit_if_fatal("the log cannot be written, raftd ends", w->env->path,
                                         write_commit(w->env, w->dbi, commit));
    if (commit->files_to_check) {
        store_presence_check_names(commit->files_to_check);
    }
    atomic_store(&w->available_bytes, store_reserve_available(&w->space_reserve));
    atomic_store(&w->used_bytes, store_env_used_bytes(w->env, w->dbi));
    store_dirty_pages_free(w->env, need.contiguous_bytes + need.single_page_bytes);
    return code;
}

static uint32_t refill_log_reserve(struct store_writer *w, bool *news)
{
    uint32_t again_ms = store_reserve_refill(&w->space_reserve, news);

    atomic_store(&w->available_bytes, store_reserve_available(&w->space_reserve));
    return again_ms;
}

/* Fills up the reserve after a commit, and measures the free space for the loop thread. */
static uint32_t refill_and_measure_space(void *arg, bool *news)
{
    struct store_writer *w = arg;

    w->needs_reserve_refill = w->needs_reserve_refill && refill_log_reserve(w, news) != 0;
    (void)store_reserve_measure_free(&w->space_reserve);
    return STORE_RESERVE_AGAIN_MS; /* other programs change the free space, too */
}

/* ---- Loop thread ---- */

int store_writer_init(struct store_writer *w, const struct store_env *env, MDB_dbi dbi)
{
    *w = (struct store_writer){.env = env,
                               .dbi = dbi,
                               .needs_reserve_refill = true,
                               .used_bytes = store_env_used_bytes(env, dbi)};
    store_reserve_init(&w->space_reserve, env);
    (void)store_reserve_measure_free(&w->space_reserve);
    return store_worker_init(&w->worker, "raftd-log", env->path, run_commit_job,
                             refill_and_measure_space, w);
}

int store_writer_write_now(struct store_writer *w, const struct store_commit *commit)
{
    return run_commit_job(w, commit);
}

bool store_writer_reserve_now(struct store_writer *w)
{
    bool news = false;

    return refill_log_reserve(w, &news) == 0;
}

int store_writer_write_offline(const struct store_env *env, MDB_dbi dbi,
                               const struct store_commit *commit)
{
    int rc = write_commit(env, dbi, commit);

    return rc ? store_fault_report("the log cannot be written", env->path, rc) : 0;
}

void store_writer_submit(struct store_writer *w, const struct store_commit *commit)
{
    store_worker_assert_idle(&w->worker);
    w->commit = *commit;
    store_worker_submit(&w->worker, &w->commit);
}

uint64_t store_writer_available_bytes(const struct store_writer *w)
{
    return atomic_load(&w->available_bytes);
}
