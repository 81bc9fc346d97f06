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
    struct raft_point base; /* where the log begins: as opened, or as repaired by store_verify() */
    struct store_committer committer;
    struct store_rows rows;
    struct store_reader reader;
    struct store_latency latency;
    struct store_presence presence;
    struct store_scrub scrub;
    struct buf history; /* for store_close() */
};

/* ---- Opening and closing ---- */

static int open_access(struct store *s, const struct store_contents *c)
{
    const struct store_env *log = &s->files.log;
    int rc = store_reader_open(log, s->files.dbi, &s->reader);

    if (rc != 0) {
        return store_fault_report("the log cannot be read", log->path, rc);
    }
    int code = store_committer_init(&s->committer, &s->files, c);
    if (code != 0) {
        log_error("store", "the log thread cannot be prepared", LOG_ERR(code));
        store_reader_close(&s->reader);
        return code;
    }
    code = store_rows_init(&s->rows, &s->files.state);
    if (code != 0) {
        store_committer_done(&s->committer);
        store_reader_close(&s->reader);
    }
    s->rows.log_reserve = &s->committer.writer.reserve;
    return code;
}

static void log_opened(const struct store *s, const struct store_contents *c, const char *version)
{
    char store_text[UUID_TEXT_SIZE];

    uuid_text(&c->identity.store, store_text);
    if (c->fresh) {
        log_notice("store", "created a new store", LOG_STR("path", s->files.dir.path),
                   LOG_U64("node", c->identity.id), LOG_STR("store", store_text));
    } else {
        log_info("store", "opened", LOG_STR("path", s->files.dir.path),
                 LOG_STR("store", store_text), LOG_U64("incarnation", c->incarnation),
                 LOG_U64("term", c->hard.term), LOG_U64("first", c->first),
                 LOG_U64("last", c->last));
    }
    if (c->used_by[0] && strcmp(c->used_by, version) != 0) {
        log_notice("store", "another version of raftd used this data directory before",
                   LOG_STR("before", c->used_by), LOG_STR("now", version),
                   LOG_U64("format", c->identity.format));
    }
}

static void describe_log(const struct store *s, struct store_info *info)
{
    info->base = s->base;
    info->last = max_u64(s->committer.shape.last, s->base.index);
    info->first = s->committer.shape.last > s->base.index ? s->base.index + 1 : 0;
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
    code = open_access(s, &c);
    if (code != 0) {
        store_files_close(&s->files);
        mem_free(s);
        return code;
    }
    log_opened(s, &c, config->version);
    *info = (struct store_info){.store = c.identity.store,
                                .incarnation = c.incarnation,
                                .cluster = c.hard.cluster,
                                .term = c.hard.term,
                                .vote = c.hard.vote,
                                .loyal_ms = c.hard.loyal_ms,
                                .created = c.fresh,
                                .format = c.identity.format};
    (void)snprintf(info->used_by, sizeof info->used_by, "%s", c.used_by);
    s->base = c.base;
    describe_log(s, info);
    *out = s;
    return 0;
}

void store_save_history_at_close(struct store *s, struct buf *history)
{
    s->history = *history;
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
    if (s->history.size > 0) {
        store_saved_history_write(s->files.dir.path, &s->history);
    }
    buf_done(&s->history);
    store_reader_close(&s->reader);
    store_files_close(&s->files);
    raft_point_done(&s->base);
    mem_free(s);
}

/* ---- Use ---- */

/* Durably trims the log so that it begins after `at`, which drops earlier entries whether damaged
 * or not. Returns 1, or a negative code. */
static int begin_after(struct store *s, const struct raft_point *at, struct store_info *info)
{
    const struct store_batch batch = {.seq = 1, .base = at};
    int code = store_committer_write_now(&s->committer, &batch);

    if (code != 0) {
        return code;
    }
    raft_point_done(&s->base);
    s->base = *at;
    (void)blob_ref(s->base.membership);
    describe_log(s, info);
    return 1;
}

int store_verify(struct store *s, const struct raft_point *applied, store_entry_cb *cb, void *arg,
                 struct store_info *info)
{
    bool needless = applied->index > s->base.index && applied->term <= s->committer.shape.hard.term;
    const struct store_verify_basis trust = {.base = &s->base,
                                             .term_max = s->committer.shape.hard.term,
                                             .applied = needless ? applied : NULL};
    int code = store_rlog_verify(&s->reader, &trust, cb, arg);

    return code == 1 ? begin_after(s, applied, info) : code;
}

int store_start(struct store *s)
{
    int code = store_reserve_unshare(&s->committer.writer.reserve);

    code = code ? code : store_reserve_unshare(&s->rows.reserve);
    code = code ? code : store_committer_open_journal(&s->committer, &s->files.dir);
    if (code != 0) {
        return code;
    }
    store_rows_drop_staged(&s->rows);
    store_presence_init(&s->presence, &s->files, s->committer.journal.fd);
    s->committer.presence = s->presence;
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

int store_completed(struct store *s, uint64_t *seq)
{
    struct store_result result;
    int code = store_committer_take(&s->committer, &result);

    if (code != 0) {
        return code;
    }
    if (result.seq != 0) {
        store_latency_add(&s->latency, result.commit_us);
    }
    *seq = result.seq;
    return 0;
}

const struct store_finding *store_batch_finding(const struct store *s)
{
    rd_assert(s->committer.route == STORE_NO_BATCH);
    return &s->committer.presence.names;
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
    rd_assert(checkpoint->is_staged || checkpoint->applied.at.index != 0);
    store_worker_check_free(&s->rows.worker);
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

bool store_state_completed(struct store *s, int *code)
{
    uint64_t took_us;

    return store_worker_take(&s->rows.worker, code, &took_us);
}

struct store_snapshot *store_snapshot_open(struct store *s, struct store_applied *applied)
{
    return store_snapshot_of(&s->rows, applied);
}

struct store_finding store_check_files(struct store *s)
{
    return store_presence_check(&s->presence);
}

void store_scrub_begin(struct store *s, const struct store_auditor *auditor)
{
    store_scrub_init(&s->scrub, &s->files, s->committer.journal.fd, &s->rows, auditor,
                     s->committer.shape.last);
}

bool store_scrub_step(struct store *s, struct store_finding *out)
{
    return store_scrub_run(&s->scrub, out);
}

/* Ignores an entry that is already trimmed. The scrub may meet one, because a trim reaches LMDB a
 * second after its batch. */
raft_index store_scrub_entry_to_drop(struct store *s)
{
    const struct store_bad_entry *bad = &s->scrub.bad;

    if (bad->index <= s->committer.shape.base) {
        return 0;
    }
    store_rlog_report_drop(s->files.log.path, bad);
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
        count = store_rlog_load(&s->reader, first,
                                end - first < count_max ? (uint32_t)(end - first) : count_max,
                                bytes_max, out);
    }
    for (uint32_t i = 0; i < count; i++) {
        bytes += out[i].data ? out[i].data->size : 0;
    }
    while (count < count_max &&
           (entry = store_committer_entry(&s->committer, first + count)) != NULL) {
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
    return atomic_load(&s->committer.writer.bytes) + store_committer_bytes(&s->committer);
}

void store_space_get(const struct store *s, struct store_space *out)
{
    struct store_reserve_state log;
    struct store_reserve_state state;

    store_reserve_get(&s->committer.writer.reserve, &log);
    store_reserve_get(&s->rows.reserve, &state);
    uint64_t tails = store_committer_bytes(&s->committer);
    bool by_state = state.low && !log.low;
    uint64_t free_bytes = by_state ? state.free_bytes : log.free_bytes;
    *out = (struct store_space){.low = log.low || state.low,
                                .path = by_state ? s->files.state.path : s->files.log.path,
                                .free_bytes = free_bytes == UINT64_MAX ? 0 : free_bytes,
                                .log_bytes = log.ahead_bytes > tails ? log.ahead_bytes - tails : 0,
                                .state_bytes = state.ahead_bytes,
                                .log_kept_bytes = log.kept_bytes,
                                .log_tail_bytes = tails,
                                .wanted_bytes = log.wanted_bytes};
}

uint64_t store_disk_free(const struct store *s)
{
    return atomic_load(&s->committer.writer.reserve.free);
}

void store_stats_get(struct store *s, struct store_stats *out)
{
    *out = (struct store_stats){
        .commit_p50_us = store_latency_percentile(&s->latency, 50),
        .commit_p99_us = store_latency_percentile(&s->latency, 99),
        .log_bytes = store_log_bytes(s),
        .state_bytes = atomic_load(&s->rows.bytes),
        .free_bytes = store_disk_free(s),
    };
}
