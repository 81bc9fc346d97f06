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
    uint64_t applied_chain;
    bool is_new_base; /* the log begins after a newer snapshot, not where its record says */
    struct store_found found;
};

/* ---- The log ---- */

static void record_if_applied(struct store_offline *o, raft_index index, raft_term term,
                              uint64_t chain)
{
    if (index == o->found.applied.at.index) {
        o->applied_term = term;
        o->applied_chain = chain;
    }
}

static void take_membership(struct store_offline *o, raft_index index, struct blob *membership)
{
    blob_unref(o->membership);
    o->membership = blob_ref(membership);
    o->found.membership_index = index;
}

static int add_entry(void *arg, const struct raft_entry *entry)
{
    struct store_offline *o = arg;
    struct store_found *f = &o->found;

    f->last_term = entry->term;
    f->last_chain = entry->chain;
    f->entries_bytes += entry->data ? entry->data->size : 0;
    record_if_applied(o, entry->index, entry->term, entry->chain);
    if (entry->type == RAFT_ENTRY_MEMBERSHIP) {
        take_membership(o, entry->index, entry->data);
    }
    return 0;
}

/* Records the last term, chain value and membership of an empty log that begins after `p`. */
static void begin_after(struct store_offline *o, const struct raft_point *p)
{
    o->found.last_term = p->term;
    o->found.last_chain = p->chain;
    record_if_applied(o, p->index, p->term, p->chain);
    take_membership(o, p->membership_index, p->membership);
}

int store_offline_entries(struct store_offline *o, store_entry_cb *cb, void *arg)
{
    const struct store_files *files = &o->files;
    struct store_reader reader;

    if (o->is_new_base) {
        return 0;
    }
    int rc = store_reader_open(&files->log, files->dbi, &reader);
    if (rc != 0) {
        return store_fault_report("the log cannot be read", files->log.path, rc);
    }
    const struct store_verify_basis trust = {.base = &o->found.base,
                                             .term_max = o->found.term,
                                             .tail = store_tail_batch(&files->replay.tail)};
    int code = store_rlog_verify(&reader, &trust, cb, arg);
    store_reader_close(&reader);
    return code;
}

static int verify_log(struct store_offline *o)
{
    begin_after(o, &o->found.base);
    return store_offline_entries(o, add_entry, o);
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
    code = store_rows_read_applied(&o->rows, txn, &o->found.applied);
    mdb_txn_abort(txn);
    return code;
}

static int report_mismatch(const struct store_offline *o, const char *why)
{
    const struct store_found *f = &o->found;

    log_error("store", "the state and the log do not match", LOG_STR("path", o->files.dir.path),
              LOG_STR("reason", why), LOG_U64("applied_index", f->applied.at.index),
              LOG_U64("base_index", f->base.index), LOG_U64("last_index", f->last));
    return -RD_ECORRUPT;
}

/* Returns true if the state is a snapshot beyond the start of the log: its rows became durable, and
 * the process ended before it cut the log. */
static bool is_snapshot_ahead(const struct store_found *f)
{
    const struct store_applied *m = &f->applied;

    return m->installed && m->at.term <= f->term && m->at.index > f->base.index;
}

static int match_applied_to_log(struct store_offline *o)
{
    struct store_found *f = &o->found;
    const struct raft_point *at = &f->applied.at;

    if (at->index == 0) {
        return f->base.index
                   ? report_mismatch(o, "the log begins later, and the state was never written")
                   : 0;
    }
    if (o->applied_term == at->term) {
        return o->applied_chain == at->chain
                   ? 0
                   : report_mismatch(o, "the entry there has another chain");
    }
    if (!is_snapshot_ahead(f)) {
        return report_mismatch(o, "the log holds no such entry");
    }
    begin_after(o, at);
    raft_point_done(&f->base);
    f->base = *at;
    (void)blob_ref(f->base.membership);
    f->first = 0;
    f->last = at->index;
    f->entries_bytes = 0;
    o->is_new_base = true;
    return 0;
}

/* ---- Use ---- */

static void fill_found(struct store_offline *o, const struct store_contents *c)
{
    o->found = (struct store_found){.format = o->files.replayed.format &&
                                                      c->identity.format < STORE_FORMAT_JOURNAL
                                                  ? STORE_FORMAT_JOURNAL
                                                  : c->identity.format,
                                    .journal_entries = o->files.replay.tail.count,
                                    .id = c->identity.id,
                                    .store = c->identity.store,
                                    .cluster = c->hard.cluster,
                                    .incarnation = c->incarnation,
                                    .term = c->hard.term,
                                    .vote = c->hard.vote,
                                    .loyal_ms = c->hard.loyal_ms,
                                    .base = c->base,
                                    .first = c->first,
                                    .last = c->last};
    (void)snprintf(o->found.used_by, sizeof o->found.used_by, "%s", c->used_by);
}

void store_offline_begin(void)
{
    store_fault_set_offline();
}

int store_offline_open(const char *data_dir, bool to_change, struct store_offline **out)
{
    struct store_contents contents;
    struct store_offline *o = mem_zalloc(sizeof *o);

    store_fault_catch_sigbus(data_dir);
    int code = store_files_inspect(data_dir, to_change, &o->files, &contents);
    if (code != 0) {
        mem_free(o);
        return code;
    }
    fill_found(o, &contents);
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
    o->found.state_code = state_code;
    o->found.membership = o->membership;
    *out = o;
    return 0;
}

const struct store_found *store_offline_found(const struct store_offline *o)
{
    return &o->found;
}

int store_offline_rows(struct store_offline *o, store_row_cb *cb, void *arg)
{
    struct store_applied applied;

    if (!o->has_rows) {
        return 0;
    }
    int code = store_rows_load(&o->rows, cb, arg, &applied);
    raft_point_done(&applied.at);
    return code;
}

static int save_term(struct store_offline *o, raft_term term)
{
    const struct store_found *f = &o->found;
    struct store_commit commit = store_files_replay(&o->files);

    commit.batch = (struct store_batch){.seq = 1,
                                        .hard_set = true,
                                        .cluster = f->cluster,
                                        .term = term,
                                        .vote = f->id,
                                        .loyal_ms = f->loyal_ms,
                                        .base = o->is_new_base ? &f->base : NULL,
                                        .reset = o->is_new_base};
    return store_writer_write_offline(&o->files.log, o->files.dbi, &commit);
}

static int cut_log(struct store_offline *o, const struct raft_point *base)
{
    const struct store_commit commit = {.batch = {.seq = 2, .base = base, .reset = true}};

    return store_writer_write_offline(&o->files.log, o->files.dbi, &commit);
}

/* Saves the term, writes the rows and cuts the log, in the same order as a node that receives a
 * snapshot. So the transaction of the rows decides, and the next start cuts the log if the last
 * step is missing (trap 42). */
int store_offline_replace_log(struct store_offline *o, const struct store_checkpoint *state)
{
    struct store_checkpoint snapshot = *state;
    struct raft_point *at = &snapshot.applied.at;
    const struct raft_entry entry = {.index = o->found.last + 1,
                                     .term = at->term,
                                     .type = RAFT_ENTRY_MEMBERSHIP,
                                     .data = at->membership};

    rd_assert(at->term > o->found.term && o->found.id != 0);
    at->index = at->membership_index = entry.index;
    at->chain = raft_chain_after(o->found.last_chain, &entry);
    snapshot.applied.installed = true;
    int code = save_term(o, at->term);
    code = code ? code : store_rows_write_offline(&o->files.state, &snapshot);
    return code ? code : cut_log(o, at);
}

void store_offline_close(struct store_offline *o)
{
    raft_point_done(&o->found.base);
    raft_point_done(&o->found.applied.at);
    blob_unref(o->membership);
    store_files_close(&o->files);
    mem_free(o);
}
