/* Reads a data directory that no raftd uses, and replaces its log by a snapshot. */
#include "store/offline.h"

#include <stdio.h>

#include "base/check.h"
#include "base/err.h"
#include "base/log.h"
#include "store/fault.h"
#include "store/files.h"
#include "store/rlog.h"
#include "store/rows.h"
#include "store/writer.h"

struct store_offline {
    struct store_files files;
    struct store_rows rows;
    bool has_rows;
    struct blob *membership; /* the newest */
    raft_term applied_term;  /* of the last applied entry; 0 if that entry is not in the log */
    uint64_t applied_chain_hash;
    bool
        log_begins_at_snapshot; /* the log begins after a newer snapshot, not where its record says */
    struct store_offline_info info;
};

/* ---- The log ---- */

static void record_if_applied(struct store_offline *o, raft_index index, raft_term term,
                              uint64_t chain)
{
    if (index == o->info.applied.last_entry.index) {
        o->applied_term = term;
        o->applied_chain_hash = chain;
    }
}

static void record_newest_membership(struct store_offline *o, raft_index index,
                                     struct blob *membership)
{
    blob_unref(o->membership);
    o->membership = blob_ref(membership);
    o->info.membership_index = index;
}

static int account_for_entry(void *arg, const struct raft_entry *entry)
{
    struct store_offline *o = arg;
    struct store_offline_info *f = &o->info;

    f->last_term = entry->term;
    f->last_chain_hash = entry->chain_hash;
    f->entries_bytes += entry->data ? entry->data->size : 0;
    record_if_applied(o, entry->index, entry->term, entry->chain_hash);
    if (entry->type == RAFT_ENTRY_MEMBERSHIP) {
        record_newest_membership(o, entry->index, entry->data);
    }
    return 0;
}

/* Records the last term, chain value and membership of an empty log that begins after `p`. */
static void record_log_base(struct store_offline *o, const struct raft_log_point *p)
{
    o->info.last_term = p->term;
    o->info.last_chain_hash = p->chain_hash;
    record_if_applied(o, p->index, p->term, p->chain_hash);
    record_newest_membership(o, p->membership_index, p->membership);
}

int store_offline_each_entry(struct store_offline *o, store_entry_cb *cb, void *arg)
{
    const struct store_files *files = &o->files;
    struct store_log_reader reader;

    if (o->log_begins_at_snapshot) {
        return 0;
    }
    int rc = store_reader_open(&files->log, files->entries_dbi, &reader);
    if (rc != 0) {
        return store_fault_report("the log cannot be read", files->log.path, rc);
    }
    const struct store_verify_basis trust = {.log_base = &o->info.log_base,
                                             .term_max = o->info.term,
                                             .journal_tail =
                                                 store_tail_as_batch(&files->journal_replay.tail)};
    int code = store_rlog_verify(&reader, &trust, cb, arg);
    store_reader_close(&reader);
    return code;
}

static int verify_log(struct store_offline *o)
{
    record_log_base(o, &o->info.log_base);
    return store_offline_each_entry(o, account_for_entry, o);
}

/* ---- The state ---- */

static int read_applied(struct store_offline *o)
{
    MDB_txn *txn;
    int code = store_rows_open_read_only(&o->rows, &o->files.state);

    if (code != 0) {
        return code < 0 ? code : 0;
    }
    o->has_rows = true;
    int rc = mdb_txn_begin(o->files.state.mdb, NULL, MDB_RDONLY, &txn);
    if (rc != 0) {
        return store_fault_report("the state cannot be read", o->files.state.path, rc);
    }
    code = store_rows_read_applied(&o->rows, txn, &o->info.applied);
    mdb_txn_abort(txn);
    return code;
}

static int report_state_log_mismatch(const struct store_offline *o, const char *why)
{
    const struct store_offline_info *f = &o->info;

    log_error("store", "the state and the log do not match", LOG_STR("path", o->files.dir.path),
              LOG_STR("reason", why), LOG_U64("applied_index", f->applied.last_entry.index),
              LOG_U64("base_index", f->log_base.index), LOG_U64("last_index", f->last_index));
    return -RD_ECORRUPT;
}

/* Returns true if the state is a snapshot beyond the start of the log: its rows became durable, and
 * the process ended before it cut the log. */
static bool is_snapshot_ahead(const struct store_offline_info *f)
{
    const struct store_applied *m = &f->applied;

    return m->is_from_snapshot && m->last_entry.term <= f->term &&
           m->last_entry.index > f->log_base.index;
}

static int match_applied_to_log(struct store_offline *o)
{
    struct store_offline_info *f = &o->info;
    const struct raft_log_point *at = &f->applied.last_entry;

    if (at->index == 0) {
        return f->log_base.index ? report_state_log_mismatch(
                                       o, "the log begins later, and the state was never written")
                                 : 0;
    }
    if (o->applied_term == at->term) {
        return o->applied_chain_hash == at->chain_hash
                   ? 0
                   : report_state_log_mismatch(o, "the entry there has another chain");
    }
    if (!is_snapshot_ahead(f)) {
        return report_state_log_mismatch(o, "the log holds no such entry");
    }
    record_log_base(o, at);
    raft_point_done(&f->log_base);
    f->log_base = *at;
    (void)blob_ref(f->log_base.membership);
    f->first_index = 0;
    f->last_index = at->index;
    f->entries_bytes = 0;
    o->log_begins_at_snapshot = true;
    return 0;
}

/* ---- Use ---- */

static void fill_offline_info(struct store_offline *o, const struct store_contents *c)
{
    o->info = (struct store_offline_info){
        .format = o->files.replayed_identity.format && c->identity.format < STORE_FORMAT_JOURNAL
                      ? STORE_FORMAT_JOURNAL
                      : c->identity.format,
        .journal_entries = o->files.journal_replay.tail.count,
        .id = c->identity.node_id,
        .store_id = c->identity.store_id,
        .cluster_id = c->hard_state.cluster,
        .incarnation = c->incarnation,
        .term = c->hard_state.term,
        .vote = c->hard_state.vote,
        .loyal_ms = c->hard_state.loyal_ms,
        .log_base = c->log_base,
        .first_index = c->first_index,
        .last_index = c->last_index};
    (void)snprintf(o->info.last_raftd_version, sizeof o->info.last_raftd_version, "%s",
                   c->last_raftd_version);
}

void store_offline_set_cli_mode(void)
{
    store_fault_set_offline();
}

int store_offline_open(const char *data_dir, bool to_change, struct store_offline **out)
{
    struct store_contents contents;
    struct store_offline *o = mem_zalloc(sizeof *o);

    store_fault_catch_sigbus(data_dir);
    int code = store_files_open_existing(data_dir, to_change, &o->files, &contents);
    if (code != 0) {
        mem_free(o);
        return code;
    }
    fill_offline_info(o, &contents);
    int state_code = read_applied(o);
    code = verify_log(o);
    if (code == 0 && state_code == 0) {
        state_code = match_applied_to_log(o);
    }
    if (code == 0 && state_code != -RD_ECORRUPT) {
        code = state_code;
    }
    if (code != 0) {
        store_offline_close(o);
        return code;
    }
    o->info.state_error = state_code;
    o->info.membership = o->membership;
    *out = o;
    return 0;
}

const struct store_offline_info *store_offline_get_info(const struct store_offline *o)
{
    return &o->info;
}

int store_offline_each_row(struct store_offline *o, store_row_cb *cb, void *arg)
{
    struct store_applied applied;

    if (!o->has_rows) {
        return 0;
    }
    int code = store_rows_load(&o->rows, cb, arg, &applied);
    raft_point_done(&applied.last_entry);
    return code;
}

static int save_term(struct store_offline *o, raft_term term)
{
    const struct store_offline_info *f = &o->info;
    struct store_commit commit = store_files_replay_commit(&o->files);

    commit.batch = (struct store_batch){.seq = 1,
                                        .has_hard_state = true,
                                        .cluster = f->cluster_id,
                                        .term = term,
                                        .vote = f->id,
                                        .loyal_ms = f->loyal_ms,
                                        .trim_to = o->log_begins_at_snapshot ? &f->log_base : NULL,
                                        .clears_log = o->log_begins_at_snapshot};
    return store_writer_write_offline(&o->files.log, o->files.entries_dbi, &commit);
}

static int reset_log_to_base(struct store_offline *o, const struct raft_log_point *base)
{
    const struct store_commit commit = {.batch = {.seq = 2, .trim_to = base, .clears_log = true}};

    return store_writer_write_offline(&o->files.log, o->files.entries_dbi, &commit);
}

/* Saves the term, writes the rows and cuts the log, in the same order as a node that receives a
 * snapshot. So the transaction of the rows decides, and the next start cuts the log if the last
 * step is missing (trap 42). */
int store_offline_replace_log(struct store_offline *o, const struct store_checkpoint *state)
{
    struct store_checkpoint snapshot = *state;
    struct raft_log_point *at = &snapshot.applied.last_entry;
    const struct raft_entry entry = {.index = o->info.last_index + 1,
                                     .term = at->term,
                                     .type = RAFT_ENTRY_MEMBERSHIP,
                                     .data = at->membership};

    rd_assert(at->term > o->info.term && o->info.id != 0);
    at->index = at->membership_index = entry.index;
    at->chain_hash = raft_next_chain_hash(o->info.last_chain_hash, &entry);
    snapshot.applied.is_from_snapshot = true;
    int code = save_term(o, at->term);
    code = code ? code : store_rows_write_offline(&o->files.state, &snapshot);
    return code ? code : reset_log_to_base(o, at);
}

void store_offline_close(struct store_offline *o)
{
    raft_point_done(&o->info.log_base);
    raft_point_done(&o->info.applied.last_entry);
    blob_unref(o->membership);
    store_files_close(&o->files);
    mem_free(o);
}
