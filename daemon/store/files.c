#include "store/files.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/entropy.h"
#include "base/err.h"
#include "base/log.h"
#include "base/minmax.h"
#include "store/fault.h"
#include "store/journal.h"
#include "store/rlog.h"

#define ADVICE_MIXED "put back the whole directory as it was; without it, " RD_REBUILD_NODE
#define ADVICE_AMNESIA                                                                             \
    "this node may have given votes that it does not know any more: it must not take part again "  \
    "with this data; " RD_REBUILD_NODE

static int refuse_damaged_record(const struct store_env *env, const char *what, const char *why,
                                 const char *advice)
{
    log_error("store", what, LOG_STR("path", env->path), LOG_STR("reason", why),
              LOG_STR("do", advice));
    return -RD_ECORRUPT;
}

static int refuse_incomplete_store(const struct store_files *f, const char *what)
{
    log_error("store", what, LOG_STR("path", f->dir.path), LOG_STR("do", ADVICE_MIXED));
    return -RD_ECORRUPT;
}

/* ---- Reading the named records ---- */

/* Reads the version of raftd that last used the store, or "" if the record is unreadable. That is
 * no error, because the version is only shown to people. */
static void read_last_version(const struct store_env *env, MDB_txn *txn,
                              char out[STORE_VERSION_SIZE])
{
    MDB_val value;

    if (store_env_get(env, txn, STORE_NAME_USED, &value) != 0 ||
        store_record_get_version(value.mv_data, value.mv_size, out)) {
        out[0] = 0;
    }
}

/* Logs that the directory's format is for another version of raftd, and returns -RD_EFORMAT. The
 * data is not damaged. */
static int refuse_format(const struct store_env *env, MDB_txn *txn, uint32_t format)
{
    char used_by[STORE_VERSION_SIZE];

    read_last_version(env, txn, used_by);
    log_error("store", "the data directory has a format that this raftd does not read",
              LOG_STR("path", env->path), LOG_U64("format", format),
              LOG_U64("reads_from", STORE_FORMAT_MIN), LOG_U64("reads_to", STORE_FORMAT),
              LOG_STR("used_by", used_by[0] ? used_by : "unknown"),
              LOG_STR("do", "use the version of raftd that used it last, or a later one; "
                            "nothing was changed"));
    return -RD_EFORMAT;
}

static bool is_env_empty(const struct store_env *env, MDB_txn *txn)
{
    MDB_stat stat;

    return mdb_stat(txn, env->named_records_dbi, &stat) == 0 && stat.ms_entries == 0;
}

/* Reads the identity record of an environment. Sets `found` to false, without an error, if the
 * environment is empty because its creation was interrupted. */
static int read_identity(const struct store_env *env, MDB_txn *txn, bool *found,
                         struct store_identity *out)
{
    MDB_val value;
    const char *why = "the record is missing";
    int rc = store_env_get(env, txn, STORE_NAME_FMT, &value);

    if (rc == MDB_NOTFOUND && is_env_empty(env, txn)) {
        *found = false;
        return 0;
    }
    if (rc == 0) {
        uint32_t format = store_record_get_format(value.mv_data, value.mv_size);
        if (format != 0 && !store_record_is_known_format(format)) {
            return refuse_format(env, txn, format);
        }
        why = store_record_get_identity(value.mv_data, value.mv_size, out);
    } else if (rc != MDB_NOTFOUND) {
        return store_fault_report("the identity cannot be read", env->path, rc);
    }
    if (why) {
        return refuse_damaged_record(env, "the identity of the data directory cannot be read", why,
                                     ADVICE_MIXED);
    }
    *found = true;
    return 0;
}

/* Reads the saved term and vote. A missing record counts as damage, because it is always written
 * together with the identity. */
static int read_hard_state(const struct store_env *env, MDB_txn *txn, struct store_hard_state *out)
{
    MDB_val value;
    const char *why = "the record is missing";
    int rc = store_env_get(env, txn, STORE_NAME_HARD, &value);

    if (rc == 0) {
        why = store_record_get_hard_state(value.mv_data, value.mv_size, out);
    } else if (rc != MDB_NOTFOUND) {
        return store_fault_report("term and vote cannot be read", env->path, rc);
    }
    return why ? refuse_damaged_record(env, "term and vote cannot be read", why, ADVICE_AMNESIA)
               : 0;
}

static int read_start_counter(const struct store_env *env, MDB_txn *txn, uint64_t *out)
{
    MDB_val value;
    const char *why = "the record is missing";
    int rc = store_env_get(env, txn, STORE_NAME_BOOT, &value);

    if (rc == 0) {
        why = store_record_get_start_count(value.mv_data, value.mv_size, out);
    } else if (rc != MDB_NOTFOUND) {
        return store_fault_report("the start counter cannot be read", env->path, rc);
    }
    return why ? refuse_damaged_record(env, "the start counter cannot be read", why, ADVICE_AMNESIA)
               : 0;
}

static int read_log_bounds(const struct store_files *f, MDB_txn *txn, struct store_contents *c)
{
    int code = store_rlog_read_base(&f->log, txn, &c->log_base);
    int rc = code ? 0 : store_rlog_bounds(txn, f->entries_dbi, &c->first_index, &c->last_index);

    if (code) {
        return code;
    }
    c->last_index = c->last_index ? c->last_index : c->log_base.index;
    return rc ? store_fault_report("the log cannot be read", f->log.path, rc) : 0;
}

/* ---- The journal ---- */

static int read_journal_position(const struct store_env *env, MDB_txn *txn,
                                 struct store_journal_position *out)
{
    MDB_val value;
    int rc = store_env_get(env, txn, STORE_NAME_POSITION, &value);

    if (rc != 0) {
        return rc == MDB_NOTFOUND ? 0
                                  : store_fault_report("the position in the journal cannot be read",
                                                       env->path, rc);
    }
    const char *why = store_record_get_position(value.mv_data, value.mv_size, out);
    return why ? refuse_damaged_record(env, "the position in the journal cannot be read", why,
                                       ADVICE_AMNESIA)
               : 0;
}

/* Reads the journal and, if it has to be replayed, applies its term, vote and entries to `c`. With
 * only LMDB's older term and vote, a node could vote twice in a term. */
static int read_journal(struct store_files *f, MDB_txn *txn, struct store_contents *c)
{
    struct store_replay *r = &f->journal_replay;
    int code = read_journal_position(&f->log, txn, &r->position);

    r->log_shape = (struct store_log_shape){c->hard_state, c->log_base.index, c->last_index};
    code = code ? code : store_journal_read(&f->dir, &c->identity, r);
    if (code || c->identity.format != STORE_FORMAT_JOURNAL) {
        return code;
    }
    c->hard_state = r->log_shape.hard_state;
    c->last_index = r->log_shape.last_index;
    c->first_index = c->first_index ? c->first_index : r->tail.first_index;
    c->identity.format = STORE_FORMAT_MIN;
    f->replayed_identity = c->identity;
    r->position.next_batch += STORE_RING_GAP;
    return 0;
}

struct store_commit store_files_replay_commit(const struct store_files *files)
{
    return (struct store_commit){.tail = store_tail_as_batch(&files->journal_replay.tail),
                                 .journal_position = files->journal_replay.position,
                                 .identity = files->replayed_identity};
}

/* ---- log/ ---- */

static int put_start_counter(const struct store_env *env, MDB_txn *txn, uint64_t incarnation)
{
    uint8_t record[STORE_BOOT_SIZE];

    store_record_put_start_count(incarnation, record);
    return store_env_put(env, txn, STORE_NAME_BOOT, record, sizeof record);
}

static int record_start_and_replay(struct store_files *f, MDB_txn *txn,
                                   const struct store_config *config, struct store_contents *c)
{
    const struct store_commit replay = store_files_replay_commit(f);
    struct buf used = BUF_INIT;

    c->incarnation++;
    store_record_put_version(config->version, &used);
    int rc = store_writer_put_commit(&f->log, txn, f->entries_dbi, &replay);
    rc = rc ? rc : put_start_counter(&f->log, txn, c->incarnation);
    if (rc == 0) {
        rc = store_env_put(&f->log, txn, STORE_NAME_USED, used.data, used.size);
    }
    buf_done(&used);
    return rc ? store_fault_report("the start cannot be recorded", f->log.path, rc) : 0;
}

static int put_identity(const struct store_env *env, MDB_txn *txn,
                        const struct store_identity *identity)
{
    uint8_t record[STORE_IDENTITY_SIZE];

    store_record_put_identity(identity, record);
    return store_env_put(env, txn, STORE_NAME_FMT, record, sizeof record);
}

static int put_new_store_records(struct store_files *f, MDB_txn *txn,
                                 const struct store_contents *c)
{
    uint8_t record[STORE_HARD_SIZE];
    int rc = put_identity(&f->log, txn, &c->identity);

    store_record_put_hard_state(&c->hard_state, record);
    if (rc == 0) {
        rc = store_env_put(&f->log, txn, STORE_NAME_HARD, record, sizeof record);
    }
    if (rc == 0) {
        rc = mdb_dbi_open(txn, STORE_NAME_LOG, MDB_INTEGERKEY | MDB_CREATE, &f->entries_dbi);
    }
    return rc ? store_fault_report("a new store cannot be written", f->log.path, rc) : 0;
}

static struct store_identity new_identity(raft_id id)
{
    struct store_identity identity = {
        .format = STORE_FORMAT_MIN, .node_id = id, .created_ms = mono_wall_ms()};

    entropy_fill(&identity.store_id, sizeof identity.store_id);
    return identity;
}

/* Fills an empty log/, and records the first start in the same transaction. */
static int create_new_store(struct store_files *f, MDB_txn *txn, const struct store_config *config,
                            struct store_contents *c)
{
    /* state/ gets its identity after log/. If state/ exists, log/ had an identity before. */
    if (store_dir_has_env(&f->dir, STORE_ENV_STATE)) {
        return refuse_incomplete_store(f, "log/ is empty but state/ is there: the log was lost");
    }
    *c = (struct store_contents){.is_new_store = true, .identity = new_identity(config->id)};
    const int code = put_new_store_records(f, txn, c);
    return code ? code : record_start_and_replay(f, txn, config, c);
}

/* Reads everything in log/ besides the identity: term and vote, last version, start counter, log
 * bounds and journal. */
static int read_log_records(struct store_files *f, MDB_txn *txn, struct store_contents *c)
{
    int code = read_hard_state(&f->log, txn, &c->hard_state);

    if (code == 0) {
        read_last_version(&f->log, txn, c->last_raftd_version);
        code = read_start_counter(&f->log, txn, &c->incarnation);
    }
    if (code == 0) {
        int rc = mdb_dbi_open(txn, STORE_NAME_LOG, MDB_INTEGERKEY, &f->entries_dbi);
        code = rc ? store_fault_report("the log cannot be opened", f->log.path, rc)
                  : read_log_bounds(f, txn, c);
    }
    return code ? code : read_journal(f, txn, c);
}

static bool has_raft_data(const struct store_contents *c)
{
    return c->hard_state.term != 0 || c->hard_state.vote != 0 ||
           uuid_is_set(&c->hard_state.cluster) || c->last_index != 0;
}

static int refuse_other_node_id(const struct store_files *f, const struct store_config *config,
                                const struct store_contents *c)
{
    log_error("store", "the data directory belongs to another node", LOG_STR("path", f->dir.path),
              LOG_U64("directory_id", c->identity.node_id), LOG_U64("config_id", config->id),
              LOG_STR("do",
                      "in [node], set id to directory_id, or data_dir to another directory; to "
                      "use this one for a new node, run raftctl reset on it first"));
    return -RD_ECONFIG;
}

static int read_or_create_log(struct store_files *f, MDB_txn *txn,
                              const struct store_config *config, struct store_contents *c)
{
    bool found = false;
    int code = read_identity(&f->log, txn, &found, &c->identity);

    if (code != 0) {
        return code;
    }
    if (!found) {
        return create_new_store(f, txn, config, c);
    }
    code = read_log_records(f, txn, c);
    if (code == 0 && c->identity.node_id != config->id && has_raft_data(c)) {
        code = refuse_other_node_id(f, config, c);
    }
    return code;
}

/* Runs `fill` in a transaction, which only reads if `config` is NULL. It has to commit even if
 * nothing was changed, because the handles that it opened are valid only then. */
typedef int fill_cb(struct store_files *f, MDB_txn *txn, const struct store_config *config,
                    struct store_contents *c);

static int in_transaction(struct store_files *f, const struct store_env *env,
                          const struct store_config *config, struct store_contents *c,
                          fill_cb *fill)
{
    MDB_txn *txn;
    int rc = mdb_txn_begin(env->mdb, NULL, config ? 0 : MDB_RDONLY, &txn);

    if (rc == 0) {
        int code = fill(f, txn, config, c);
        if (code != 0) {
            mdb_txn_abort(txn);
            return code;
        }
        rc = mdb_txn_commit(txn);
    }
    const char *what = config ? "a transaction at the start failed" : "a transaction failed";
    return rc ? store_fault_report(what, env->path, rc) : 0;
}

static int open_and_fill_env(struct store_files *f, const char *name, struct store_env *env,
                             const struct store_config *config, struct store_contents *c,
                             fill_cb *fill)
{
    int code = store_dir_make_env(&f->dir, name);

    code = code ? code : store_env_open(f->dir.path, name, config->map_size, env);
    code = code ? code : in_transaction(f, env, config, c, fill);
    /* Sync at each start, because an earlier start may have crashed before this sync. */
    return code ? code : store_dir_sync_env(&f->dir, name);
}

static int open_log(struct store_files *f, const struct store_config *config,
                    struct store_contents *c)
{
    /* Check this first: LMDB would create an empty file in place of the lost one. */
    if (!store_dir_has_env(&f->dir, STORE_ENV_LOG) && store_dir_has_env(&f->dir, STORE_ENV_STATE)) {
        return refuse_incomplete_store(f, "state/ is there but log/ is not: the log was lost");
    }
    if (!store_dir_has_data(&f->dir, STORE_ENV_LOG) && store_journal_exists(&f->dir)) {
        return refuse_incomplete_store(f, "log/ has a journal but no data: the log was lost");
    }
    return open_and_fill_env(f, STORE_ENV_LOG, &f->log, config, c, read_or_create_log);
}

/* ---- state/ ---- */

/* Checks that state/ and log/ belong to the same store, and sets the directory's format to the
 * newer of their two formats. */
static int check_same_store(struct store_files *f, const struct store_identity *state,
                            struct store_contents *c)
{
    if (!store_record_same_identity(state, &c->identity)) {
        return refuse_incomplete_store(f, "log/ and state/ belong to different stores");
    }
    c->identity.format = max_u32(state->format, c->identity.format);
    return 0;
}

/* Checks that state/ belongs to log/. If a crash interrupted the store's creation before state/ got
 * its identity, this writes it. */
static int check_or_init_state_identity(struct store_files *f, MDB_txn *txn,
                                        const struct store_config *config, struct store_contents *c)
{
    struct store_identity identity;
    bool found = false;
    int code = read_identity(&f->state, txn, &found, &identity);

    (void)config;
    if (code != 0) {
        return code;
    }
    if (found) {
        return check_same_store(f, &identity, c);
    }
    if (has_raft_data(c)) {
        return refuse_incomplete_store(f, "log/ has data but state/ is empty: the state was lost");
    }
    c->is_new_store = true;
    MDB_dbi rows; /* created here, because a transaction of its own would take two more syncs */
    int rc = put_identity(&f->state, txn, &c->identity);
    rc = rc ? rc : mdb_dbi_open(txn, STORE_NAME_ROWS, MDB_CREATE, &rows);
    return rc ? store_fault_report("a new store cannot be written", f->state.path, rc) : 0;
}

static int open_state(struct store_files *f, const struct store_config *config,
                      struct store_contents *c)
{
    if (!store_dir_has_env(&f->dir, STORE_ENV_STATE) && has_raft_data(c)) {
        return refuse_incomplete_store(f,
                                       "log/ has data but state/ is not there: the state was lost");
    }
    return open_and_fill_env(f, STORE_ENV_STATE, &f->state, config, c,
                             check_or_init_state_identity);
}

/* ---- Changing the node id ---- */

/* Deletes the database of the rows, which has to be empty. This is a commit of its own, because
 * the page check expects each commit to free a page. The commit that later fills the empty state/
 * does so only by reusing pages, which must have been freed at least two commits earlier. */
static int delete_unused_rows(struct store_files *f, MDB_txn *txn,
                              const struct store_config *config, struct store_contents *c)
{
    MDB_val value;
    MDB_dbi rows;
    int rc = store_env_get(&f->state, txn, STORE_NAME_APPLIED, &value);

    if (rc == 0) { /* state/ has rows, so log/ has lost entries */
        return refuse_other_node_id(f, config, c);
    }
    rc = rc == MDB_NOTFOUND ? mdb_dbi_open(txn, STORE_NAME_ROWS, MDB_CREATE, &rows) : rc;
    rc = rc ? rc : mdb_drop(txn, rows, 1);
    return rc ? store_fault_report("the identity cannot be changed", f->state.path, rc) : 0;
}

/* Deletes the rest of state/, including its identity. */
static int clear_state(struct store_files *f, MDB_txn *txn, const struct store_config *config,
                       struct store_contents *c)
{
    const int rc = mdb_drop(txn, f->state.named_records_dbi, 0);

    (void)config;
    (void)c;
    return rc ? store_fault_report("the identity cannot be changed", f->state.path, rc) : 0;
}

static int give_log_new_identity(struct store_files *f, MDB_txn *txn,
                                 const struct store_config *config, struct store_contents *c)
{
    f->replayed_identity = c->identity = new_identity(config->id);
    f->journal_replay.is_intact = false; /* the journal's checksums include the store id */
    int rc = put_identity(&f->log, txn, &c->identity);
    return rc ? store_fault_report("the identity cannot be changed", f->log.path, rc) : 0;
}

/* Gives an empty store the node id of the configuration, which is safe because it has no votes or
 * entries. It also gets a new store id, because other nodes may know the old one under the old node
 * id. If a crash interrupts this, state/ has no identity, and check_or_init_state_identity()
 * completes it at the next start. */
static int adopt_config_id(struct store_files *f, const struct store_config *config,
                           struct store_contents *c)
{
    raft_id before = c->identity.node_id;
    int code = in_transaction(f, &f->state, config, c, delete_unused_rows);

    if (code == 0) {
        code = in_transaction(f, &f->state, config, c, clear_state);
    }
    if (code == 0) {
        code = in_transaction(f, &f->log, config, c, give_log_new_identity);
    }
    if (code == 0) {
        code = in_transaction(f, &f->state, config, c, check_or_init_state_identity);
    }
    if (code == 0) {
        log_notice("store", "the store was in no cluster yet: it takes the id of the configuration",
                   LOG_STR("path", f->dir.path), LOG_U64("before", before),
                   LOG_U64("now", config->id));
    }
    return code;
}

/* ---- Opening the whole directory ---- */

int store_files_open(const struct store_config *config, struct store_files *out,
                     struct store_contents *contents)
{
    struct store_dir dir;
    int code = store_dir_open(config->data_dir, &dir);

    return code ? code : store_files_open_in_dir(config, &dir, out, contents);
}

int store_files_open_in_dir(const struct store_config *config, struct store_dir *dir,
                            struct store_files *out, struct store_contents *contents)
{
    struct store_files files = {.dir = *dir};
    struct store_contents c = {0};
    int code = open_log(&files, config, &c);
    const bool is_start_recorded = c.is_new_store;

    if (code == 0) {
        code = open_state(&files, config, &c);
    }
    if (code == 0 && c.identity.node_id != config->id) {
        code = adopt_config_id(&files, config, &c);
    }
    if (code == 0 && !is_start_recorded) {
        code = in_transaction(&files, &files.log, config, &c, record_start_and_replay);
    }
    if (code != 0) {
        raft_point_done(&c.log_base);
        store_files_close(&files);
        return code;
    }
    if (files.journal_replay.tail.has_changes) {
        log_info("store", "replayed the journal",
                 LOG_U64("entries", files.journal_replay.tail.count));
    }
    store_tail_done(&files.journal_replay.tail);
    *out = files;
    *contents = c;
    return 0;
}

static int read_existing_log(struct store_files *f, MDB_txn *txn, const struct store_config *config,
                             struct store_contents *c)
{
    bool found = false;
    int code = read_identity(&f->log, txn, &found, &c->identity);

    (void)config;
    if (code == 0 && !found) {
        code = refuse_incomplete_store(
            f, "log/ has no identity: the creation of the store was interrupted");
    }
    return code ? code : read_log_records(f, txn, c);
}

static int check_state_identity(struct store_files *f, MDB_txn *txn,
                                const struct store_config *config, struct store_contents *c)
{
    struct store_identity identity = {0}; /* a missing one matches no store */
    bool found = false;
    int code = read_identity(&f->state, txn, &found, &identity);

    (void)config;
    return code ? code : check_same_store(f, &identity, c);
}

/* Opens an existing environment, for writing if `to_change` is set. With a map_size of 0, LMDB
 * keeps the stored size. */
static int open_env(const struct store_files *f, const char *name, bool to_change,
                    struct store_env *out)
{
    return to_change ? store_env_open(f->dir.path, name, 0, out)
                     : store_env_open_read_only(f->dir.path, name, out);
}

static bool is_missing(const char *data_dir, const char *name, char path[4096])
{
    struct stat st;

    (void)snprintf(path, 4096, "%s/%s", data_dir, name);
    return lstat(path, &st) != 0 && errno == ENOENT;
}

/* Opens a data directory only if it has a store. That is checked first, because opening could
 * create the directory. */
static int open_existing_dir(const char *data_dir, bool to_change, struct store_dir *out)
{
    char path[4096];

    if (is_missing(data_dir, STORE_UNFINISHED_NAME, path) &&
        is_missing(data_dir, STORE_ENV_STATE "/data.mdb", path) &&
        is_missing(data_dir, STORE_ENV_LOG "/data.mdb", path)) {
        log_error("store", "there is no raftd store here", LOG_STR("path", data_dir),
                  LOG_STR("missing", path), LOG_STR("do", "name the data_dir of a raftd.conf"));
        return -RD_ECONFIG;
    }
    return to_change ? store_dir_open(data_dir, out) : store_dir_open_read_only(data_dir, out);
}

/* Returns an error if the data file of log/ or state/ is missing or empty. LMDB would initialize an
 * empty file, or report an unhelpful error. */
static int refuse_missing_data_file(const struct store_files *f)
{
    if (!store_dir_has_data(&f->dir, STORE_ENV_LOG)) {
        return refuse_incomplete_store(f, "log/ has no data: the log was lost");
    }
    if (!store_dir_has_data(&f->dir, STORE_ENV_STATE)) {
        return refuse_incomplete_store(f, "state/ has no data: the state was lost");
    }
    return 0;
}

int store_files_open_existing(const char *data_dir, bool to_change, struct store_files *out,
                              struct store_contents *contents)
{
    struct store_files files = {.dir = {NULL, -1, -1}};
    struct store_contents c = {0};
    int code = open_existing_dir(data_dir, to_change, &files.dir);

    if (code == 0) {
        code = refuse_missing_data_file(&files);
    }
    if (code == 0) {
        code = open_env(&files, STORE_ENV_LOG, to_change, &files.log);
    }
    if (code == 0) {
        code = in_transaction(&files, &files.log, NULL, &c, read_existing_log);
    }
    if (code == 0) {
        code = open_env(&files, STORE_ENV_STATE, to_change, &files.state);
    }
    if (code == 0) {
        code = in_transaction(&files, &files.state, NULL, &c, check_state_identity);
    }
    if (code != 0) {
        raft_point_done(&c.log_base);
        store_files_close(&files);
        return code;
    }
    *out = files;
    *contents = c;
    return 0;
}

static int read_env_identity(const struct store_dir *dir, const char *name,
                             struct store_identity *out)
{
    struct store_env env;
    MDB_txn *txn;
    bool found = false;
    int code = store_env_open_read_only(dir->path, name, &env);

    if (code != 0) {
        return code;
    }
    int rc = mdb_txn_begin(env.mdb, NULL, MDB_RDONLY, &txn);
    if (rc == 0) {
        code = read_identity(&env, txn, &found, out);
        mdb_txn_abort(txn);
    } else {
        code = store_fault_report("the identity cannot be read", env.path, rc);
    }
    if (code == 0 && !found) {
        code = refuse_damaged_record(&env, "the identity of the data directory cannot be read",
                                     "the record is missing", ADVICE_MIXED);
    }
    store_env_close(&env);
    return code;
}

int store_files_read_identity(const struct store_dir *dir, struct store_identity *out)
{
    int code = read_env_identity(dir, STORE_ENV_LOG, out);
    bool may_differ = code != 0 && code != -RD_EFORMAT; /* one of them may be damaged */

    return may_differ ? read_env_identity(dir, STORE_ENV_STATE, out) : code;
}

/* Returns true if the store is still as store_offline_make() has left it, which counts as a
 * start. */
static bool is_prepared_but_never_run(const struct store_contents *c)
{
    return c->incarnation == 1 && c->log_base.index != 0 && c->last_index == c->log_base.index &&
           c->hard_state.term == c->log_base.term && c->hard_state.vote == c->identity.node_id;
}

/* Ignores errors and returns what was read before them, because a running raftd may be writing to
 * the journal, and state/ has only the identity. */
struct store_node_info store_files_read_node_info(const struct store_dir *dir, const char *name)
{
    struct store_files f = {.dir = *dir};
    struct store_contents c = {0};

    if (store_env_open_unverified(dir->path, name, &f.log) == 0) {
        (void)in_transaction(&f, &f.log, NULL, &c, read_existing_log);
    }
    return (struct store_node_info){.id = c.identity.node_id,
                                    .has_raft_data = has_raft_data(&c),
                                    .has_run_as_member =
                                        has_raft_data(&c) && !is_prepared_but_never_run(&c)};
}

void store_files_close(struct store_files *files)
{
    store_tail_done(&files->journal_replay.tail);
    store_env_close(&files->state);
    store_env_close(&files->log);
    store_dir_close(&files->dir);
}
