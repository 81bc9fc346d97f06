#include "store/store.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "base/minmax.h"
#include "store/commit.h"
#include "store/fault.h"
#include "store/files.h"
#include "store/presence.h"
#include "store/rlog.h"
#include "store/rows.h"
#include "store/saved_history.h"
#include "store/scrub.h"
#include "store/stats.h"

struct store {
    struct store_files files;
    struct raft_log_point
        log_base; /* where the log begins: as opened, or as repaired by store_verify_log() */
    struct store_committer committer;
    struct store_rows rows;
    struct store_log_reader log_reader;
    struct store_latency commit_latency;
    struct store_file_presence file_presence;
    struct store_scrub scrub;
    struct buf history_to_save; /* for store_close() */
};

/* ---- Opening and closing ---- */

static int open_reader_and_writers(struct store *s, const struct store_contents *c)
{
    const struct store_env *log = &s->files.log;
    int rc = store_reader_open(log, s->files.entries_dbi, &s->log_reader);

    if (rc != 0) {
        return store_fault_report("the log cannot be read", log->path, rc);
    }
    int code = store_committer_init(&s->committer, &s->files, c);
    if (code != 0) {
        log_error("store", "the log thread cannot be prepared", LOG_ERR(code));
        store_reader_close(&s->log_reader);
        return code;
    }
    code = store_rows_init(&s->rows, &s->files.state);
    if (code != 0) {
        store_committer_done(&s->committer);
        store_reader_close(&s->log_reader);
    }
    s->rows.log_space_reserve = &s->committer.writer.space_reserve;
    return code;
}

static void report_store_opened(const struct store *s, const struct store_contents *c,
                                const char *version)
{
    char store_text[UUID_TEXT_SIZE];

    uuid_text(&c->identity.store_id, store_text);
    if (c->is_new_store) {
        log_notice("store", "created a new store", LOG_STR("path", s->files.dir.path),
                   LOG_U64("node", c->identity.node_id), LOG_STR("store", store_text));
    } else {
        log_info("store", "opened", LOG_STR("path", s->files.dir.path),
                 LOG_STR("store", store_text), LOG_U64("incarnation", c->incarnation),
                 LOG_U64("term", c->hard_state.term), LOG_U64("first", c->first_index),
                 LOG_U64("last", c->last_index));
    }
    if (c->last_raftd_version[0] && strcmp(c->last_raftd_version, version) != 0) {
        log_notice("store", "another version of raftd used this data directory before",
                   LOG_STR("before", c->last_raftd_version), LOG_STR("now", version),
                   LOG_U64("format", c->identity.format));
    }
}

static void fill_log_bounds(const struct store *s, struct store_info *info)
{
    info->log_base = s->log_base;
    info->last_index = max_u64(s->committer.log_shape.last_index, s->log_base.index);
    info->first_index =
        s->committer.log_shape.last_index > s->log_base.index ? s->log_base.index + 1 : 0;
}

int store_open(const struct store_config *config, struct store **out, struct store_info *info)
{
    struct store_contents c;
    struct store *s = mem_zalloc(sizeof *s);

    rd_assert(config->id != 0 && config->data_dir && config->version);
    store_fault_catch_sigbus(config->data_dir);
    int code = store_files_open(config, &s->files, &c);
    if (code != 0) {
        mem_free(s);
        return code;
    }
    code = open_reader_and_writers(s, &c);
    if (code != 0) {
        store_files_close(&s->files);
        mem_free(s);
        return code;
    }
    report_store_opened(s, &c, config->version);
    *info = (struct store_info){.store_id = c.identity.store_id,
                                .incarnation = c.incarnation,
                                .cluster = c.hard_state.cluster,
                                .term = c.hard_state.term,
                                .vote = c.hard_state.vote,
                                .loyal_ms = c.hard_state.loyal_ms,
                                .is_new_store = c.is_new_store,
                                .format = c.identity.format};
    (void)snprintf(info->last_raftd_version, sizeof info->last_raftd_version, "%s",
                   c.last_raftd_version);
    s->log_base = c.log_base;
    fill_log_bounds(s, info);
    *out = s;
    return 0;
}

void store_save_history_at_close(struct store *s, struct buf *history)
{
    s->history_to_save = *history;
    *history = (struct buf)BUF_INIT;
}

bool store_read_history(const struct store *s, size_t size_max, struct buf *out)
{
    return store_saved_history_read(s->files.dir.path, size_max, out);
}

void store_remove_history(const struct store *s)
{
    store_saved_history_remove(s->files.dir.path);
}

void store_close(struct store *s)
{
    store_worker_done(&s->rows.worker);
    store_scrub_done(&s->scrub);
    store_committer_done(&s->committer);
    if (s->history_to_save.size > 0) {
        store_saved_history_write(s->files.dir.path, &s->history_to_save);
    }
    buf_done(&s->history_to_save);
    store_reader_close(&s->log_reader);
    store_files_close(&s->files);
    raft_point_done(&s->log_base);
    mem_free(s);
}

/* ---- Use ---- */

/* Durably trims the log so that it begins after `at`, which drops earlier entries whether damaged
 * or not. Returns 1, or a negative code. */
static int trim_log_through(struct store *s, const struct raft_log_point *at,
                            struct store_info *info)
{
    const struct store_batch batch = {.seq = 1, .trim_to = at};
    int code = store_committer_write_now(&s->committer, &batch);

    if (code != 0) {
        return code;
    }
    raft_point_done(&s->log_base);
    s->log_base = *at;
    (void)blob_ref(s->log_base.membership);
    fill_log_bounds(s, info);
    return 1;
}

int store_verify_log(struct store *s, const struct raft_log_point *applied, store_entry_cb *cb,
                     void *arg, struct store_info *info)
{
    bool needless = applied->index > s->log_base.index &&
                    applied->term <= s->committer.log_shape.hard_state.term;
    const struct store_verify_basis trust = {.log_base = &s->log_base,
                                             .term_max = s->committer.log_shape.hard_state.term,
                                             .applied = needless ? applied : NULL};
    int code = store_rlog_verify(&s->log_reader, &trust, cb, arg);

    return code == 1 ? trim_log_through(s, applied, info) : code;
}

int store_start(struct store *s)
{
    int code = store_reserve_unshare_blocks(&s->committer.writer.space_reserve);

    code = code ? code : store_reserve_unshare_blocks(&s->rows.space_reserve);
    code = code ? code : store_committer_open_journal(&s->committer, &s->files.dir);
    if (code != 0) {
        return code;
    }
    store_rows_drop_staged(&s->rows);
    store_presence_init(&s->file_presence, &s->files, s->committer.journal.fd);
    s->committer.file_presence = s->file_presence;
    code = store_committer_start(&s->committer);
    if (code == 0) {
        code = store_worker_start(&s->rows.worker);
    }
    if (code != 0) {
        log_error("store", "a thread cannot be started", LOG_ERR(code));
    }
    return code;
}

int store_event_fd(const struct store *s)
{
    return s->committer.event_fd;
}

void store_submit(struct store *s, const struct store_batch *batch)
{
    store_committer_submit(&s->committer, batch);
}

int store_take_completed_batch(struct store *s, uint64_t *seq)
{
    struct store_batch_result result;
    int code = store_committer_take_result(&s->committer, &result);

    if (code != 0) {
        return code;
    }
    if (result.batch_seq != 0) {
        store_latency_add(&s->commit_latency, result.commit_us);
    }
    *seq = result.batch_seq;
    return 0;
}

const struct store_finding *store_batch_file_check(const struct store *s)
{
    rd_assert(s->committer.batch_route == STORE_NO_BATCH);
    return &s->committer.file_presence.name_check_result;
}

int store_state_load(struct store *s, store_row_cb *cb, void *arg, struct store_applied *out)
{
    return store_rows_load(&s->rows, cb, arg, out);
}

void store_state_summary(struct store *s, struct buf *out)
{
    MDB_txn *txn;
    MDB_val value;

    if (mdb_txn_begin(s->rows.env->mdb, NULL, MDB_RDONLY, &txn) == 0) {
        if (store_env_get(s->rows.env, txn, STORE_NAME_SUMMARY, &value) == 0) {
            buf_put(out, value.mv_data, value.mv_size);
        }
        mdb_txn_abort(txn);
    }
}

void store_state_submit(struct store *s, const struct store_checkpoint *checkpoint)
{
    rd_assert(checkpoint->is_staged || checkpoint->applied.last_entry.index != 0);
    store_worker_assert_idle(&s->rows.worker);
    s->rows.checkpoint = *checkpoint;
    store_worker_submit(&s->rows.worker, &s->rows.checkpoint);
}

bool store_state_is_idle(struct store *s)
{
    return store_worker_is_idle(&s->rows.worker);
}

int store_state_event_fd(const struct store *s)
{
    return s->rows.worker.event_fd;
}

bool store_state_take_result(struct store *s, int *code)
{
    uint64_t took_us;

    return store_worker_take_result(&s->rows.worker, code, &took_us);
}

struct store_snapshot *store_snapshot_open(struct store *s, struct store_applied *applied)
{
    return store_rows_open_snapshot(&s->rows, applied);
}

struct store_finding store_check_files(struct store *s)
{
    return store_presence_check(&s->file_presence);
}

void store_scrub_begin(struct store *s, const struct store_digest_checker *auditor)
{
    store_scrub_init(&s->scrub, &s->files, s->committer.journal.fd, &s->rows, auditor,
                     s->committer.log_shape.last_index);
}

bool store_scrub_step(struct store *s, struct store_finding *out)
{
    return store_scrub_run_step(&s->scrub, out);
}

/* Ignores an entry that is already trimmed. The scrub may meet one, because a trim reaches LMDB a
 * second after its batch. */
raft_index store_scrub_entry_to_drop(struct store *s)
{
    const struct store_bad_entry *bad = &s->scrub.last_bad_entry;

    if (bad->index <= s->committer.log_shape.base_index) {
        return 0;
    }
    store_rlog_warn_of_drop(s->files.log.path, bad);
    return bad->index;
}

uint32_t store_load_entries(void *arg, raft_index first, uint32_t count_max, uint64_t bytes_max,
                            struct raft_entry *out)
{
    struct store *s = arg;
    raft_index end = store_committer_first_in_tail(&s->committer);
    const struct raft_entry *entry;
    uint32_t count = 0;
    uint64_t bytes = 0;

    rd_assert(first != 0 && count_max != 0);
    if (first < end) {
        count = store_rlog_load(&s->log_reader, first,
                                end - first < count_max ? (uint32_t)(end - first) : count_max,
                                bytes_max, out);
    }
    for (uint32_t i = 0; i < count; i++) {
        bytes += out[i].data ? out[i].data->size : 0;
    }
    while (count < count_max &&
           (entry = store_committer_tail_entry(&s->committer, first + count)) != NULL) {
        bytes += entry->data ? entry->data->size : 0;
        if (count > 0 && bytes > bytes_max) {
            break;
        }
        out[count] = *entry;
        (void)blob_ref(out[count++].data);
    }
    rd_assert(count > 0);
    return count;
}

uint64_t store_log_bytes(struct store *s)
{
    return atomic_load(&s->committer.writer.used_bytes) + store_committer_tail_bytes(&s->committer);
}

void store_space_get(const struct store *s, struct store_space *out)
{
    struct store_reserve_state log;
    struct store_reserve_state state;

    store_reserve_get_state(&s->committer.writer.space_reserve, &log);
    store_reserve_get_state(&s->rows.space_reserve, &state);
    uint64_t tails = store_committer_tail_bytes(&s->committer);
    bool by_state = state.is_space_low && !log.is_space_low;
    uint64_t free_bytes = by_state ? state.free_bytes : log.free_bytes;
    *out = (struct store_space){.is_low = log.is_space_low || state.is_space_low,
                                .path = by_state ? s->files.state.path : s->files.log.path,
                                .free_bytes = free_bytes == UINT64_MAX ? 0 : free_bytes,
                                .log_reserved_bytes = log.reserved_ahead_bytes > tails
                                                          ? log.reserved_ahead_bytes - tails
                                                          : 0,
                                .state_reserved_bytes = state.reserved_ahead_bytes,
                                .log_emergency_bytes = log.emergency_bytes,
                                .journal_only_bytes = tails,
                                .wanted_reserve_bytes = log.wanted_bytes};
}

uint64_t store_disk_free(const struct store *s)
{
    return atomic_load(&s->committer.writer.space_reserve.disk_free_bytes);
}

void store_stats_get(struct store *s, struct store_stats *out)
{
    *out = (struct store_stats){
        .commit_p50_us = store_latency_percentile(&s->commit_latency, 50),
        .commit_p99_us = store_latency_percentile(&s->commit_latency, 99),
        .log_bytes = store_log_bytes(s),
        .state_bytes = atomic_load(&s->rows.used_bytes),
        .free_bytes = store_disk_free(s),
    };
}
