#include "store/scrub.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "store/journal.h"
#include "store/presence.h"

enum {
    STEP_BYTES = 512 << 10,
    /* A commit may write a meta page while a step reads it. Damage is still there at the next
     * step. */
    FAILURES_FOR_DAMAGE = 5,
};

static const char *const FILE_NAMES[] = {[STORE_SCRUB_JOURNAL] = STORE_JOURNAL_NAME,
                                         [STORE_SCRUB_LOG] = STORE_LOG_FILE,
                                         [STORE_SCRUB_STATE] = STORE_STATE_FILE};

/* ---- Records ---- */

static bool record_name_equals(struct cursor name, const char *text)
{
    return name.left == strlen(text) && memcmp(name.data, text, name.left) == 0;
}

/* Moves the walk past the log's base, given in `record`, because the log may have been trimmed
 * between two steps. Returns NULL, or why the record is damaged. */
static const char *skip_trimmed_entries(struct store_scrub *s, struct cursor record)
{
    struct raft_log_point base = {0};
    const char *why = store_record_get_base(record.data, record.left, &base);

    if (!why && base.index + 1 >= s->log_walk.next_index) {
        s->log_walk = store_walk_init_after(&base, s->log_walk.term_max);
    }
    raft_point_done(&base);
    return why;
}

static const char *check_named_record(void *scrub, struct cursor name, struct cursor value)
{
    struct store_scrub *s = scrub;
    const char *why = store_record_check_named(name, value);

    s->has_seen_database |= record_name_equals(
        name, s->current_file == STORE_SCRUB_STATE ? STORE_NAME_ROWS : STORE_NAME_LOG);
    if (!why && record_name_equals(name, STORE_NAME_APPLIED)) {
        why = store_record_get_applied(value.data, value.left, &s->applied);
        blob_unref(s->applied.last_entry.membership);
        s->applied.last_entry.membership = NULL;
    }
    if (!why && record_name_equals(name, STORE_NAME_BASE)) {
        why = skip_trimmed_entries(s, value);
    }
    return why;
}

/* Restarts the verification of the log after the entry `after`, whose term and chain value are
 * unknown. */
static void resume_log_walk_after(struct store_scrub *s, raft_index after)
{
    s->log_walk = (struct store_log_walk){
        .next_index = after + 1, .is_chain_hash_unknown = true, .term_max = UINT64_MAX};
}

/* Verifies one log record, and remembers it if it is damaged. The step continues, because the state
 * on disk may contain this entry but not a later damaged one. */
static const char *check_entry(void *scrub, struct cursor key, struct cursor value)
{
    struct store_scrub *s = scrub;
    struct raft_entry entry;
    raft_index index;

    if (key.left != sizeof index) {
        return "a key has an impossible size";
    }
    memcpy(&index, key.data, sizeof index);
    const char *why = store_walk_verify_next(&s->log_walk, index, value, &entry);
    if (why) {
        s->suspect_entry =
            (struct store_bad_entry){.index = max_u64(index, s->log_walk.next_index), .why = why};
        resume_log_walk_after(s, s->suspect_entry.index);
    } else {
        blob_unref(entry.data);
    }
    return NULL;
}

static const char *count_row(void *scrub, struct cursor name, struct cursor value)
{
    const struct store_scrub *s = scrub;

    store_tally_count_row(&s->row_tally, name, value, false);
    return NULL;
}

/* ---- One step in one file ---- */

/* Opens the current file a second time with O_DIRECT; raftd has it open as `open_fd`. Returns the
 * descriptor or -errno. A file system without O_DIRECT, such as ramfs, has no disk below its
 * cache. */
static int open_direct(const struct store_scrub *s, int open_fd)
{
    struct buf path = BUF_INIT;
    struct stat ours, theirs;

    buf_printf(&path, "%s/%s", s->files->dir.path, FILE_NAMES[s->current_file]);
    int fd = open(buf_str(&path), O_RDONLY | O_CLOEXEC);
    const int error = errno;
    buf_done(&path);
    if (fd < 0) {
        return -error;
    }
    if (fstat(fd, &ours) || fstat(open_fd, &theirs) || !store_is_same_file(&ours, &theirs)) {
        fd_close(fd);
        return -ESTALE;
    }
    (void)fcntl(fd, F_SETFL, O_DIRECT);
    return fd;
}

/* Reads and checks the next part of an environment. Returns NULL, or a description of the damage. A
 * read transaction keeps later commits from reusing the pages meanwhile. */
static const char *read_and_check_next_part(struct store_scrub *s, const struct store_env *env)
{
    const int fd = open_direct(s, store_env_fd(env));
    const char *why = NULL;
    MDB_txn *txn;

    s->has_seen_database = false;
    s->applied = (struct store_applied){0};
    s->partial_check.read_errno = fd < 0 ? -fd : mdb_txn_begin(env->mdb, NULL, MDB_RDONLY, &txn);
    if (fd >= 0 && s->partial_check.read_errno == 0) {
        s->partial_check.txn_id = mdb_txn_id(txn);
        why = store_pages_check_part(fd, &s->partial_check);
        mdb_txn_abort(txn);
    }
    if (fd >= 0) {
        fd_close(fd);
    }
    return why || s->has_seen_database ? why : "its database is missing";
}

/* Returns true for the errors with which a disk or a file system reports data that it cannot
 * return: a bad sector, or a wrong checksum of its own. Others, such as EMFILE, say nothing about
 * the data. */
static bool is_read_error(int error)
{
    return error == EIO || error == ENODATA || error == EILSEQ || error == EBADMSG ||
           error == EUCLEAN;
}

/* Evaluates the result of reading a part, where `why` is NULL or the reason for a failure. Returns
 * true if the part was the last of its file, or `out` has a final finding. */
static bool evaluate_part(struct store_scrub *s, const char *why, struct store_finding *out)
{
    const char *name = FILE_NAMES[s->current_file];
    const enum store_file_status damaged =
        s->current_file == STORE_SCRUB_STATE ? STORE_STATE_DAMAGED : STORE_LOG_DAMAGED;
    const char *directory = s->files->dir.path;
    const int error = s->partial_check.read_errno;

    s->consecutive_failures = why || error ? s->consecutive_failures + 1 : 0;
    if (error && (!is_read_error(error) || s->consecutive_failures < FAILURES_FOR_DAMAGE)) {
        store_finding_add_error(out, directory, name, error);
        return !is_read_error(error);
    }
    if (s->consecutive_failures < FAILURES_FOR_DAMAGE) {
        return !why && s->partial_check.is_last_part;
    }
    if (error) {
        store_finding_add(out, damaged, directory, name, "is damaged: %d reads in a row failed: %s",
                          FAILURES_FOR_DAMAGE, mdb_strerror(error));
    } else {
        store_finding_add(out, damaged, directory, name, "is damaged at page %" PRIu64 ": %s",
                          s->partial_check.damaged_page, why);
    }
    return true;
}

/* ---- The log ---- */

/* Checks the next part of the log, and returns true if the log is finished. It resumes by index
 * alone, because the entries of the previous step may have been replaced since. */
static bool step_in_log(struct store_scrub *s, struct store_finding *out)
{
    const struct store_partial_check before = s->partial_check;
    raft_index passed = 0;

    memcpy(&passed, before.last_key, before.key_size);
    resume_log_walk_after(s, passed);
    s->suspect_entry = (struct store_bad_entry){0};
    const bool is_over = evaluate_part(s, read_and_check_next_part(s, &s->files->log), out);
    if (is_over && out->status) {
        return true;
    }
    if (s->suspect_entry.index && ++s->rereads < FAILURES_FOR_DAMAGE) {
        s->partial_check = before;
        return false;
    }
    s->rereads = 0;
    s->last_bad_entry = s->suspect_entry.index ? s->suspect_entry : s->last_bad_entry;
    return is_over || (!s->consecutive_failures && s->log_walk.next_index > s->last_index_to_check);
}

/* Reports a damaged log entry in `out`, unless the state on disk can replace it. Call this after
 * the state has been scrubbed. If the state could not be read, the next scrub decides. */
static void evaluate_bad_entry(struct store_scrub *s, struct store_finding *out)
{
    const struct raft_log_point *applied =
        out->status == STORE_INTACT ? &s->applied.last_entry : NULL;

    s->last_bad_entry.applied_index = s->applied.last_entry.index;
    if (out->status != STORE_UNCHECKED &&
        !store_rlog_can_drop_entry(applied, s->last_bad_entry.index)) {
        store_finding_add(out, STORE_LOG_DAMAGED, s->files->dir.path, STORE_LOG_FILE,
                          "is damaged at entry %" PRIu64 ", which state/ cannot replace: %s",
                          s->last_bad_entry.index, s->last_bad_entry.why);
    }
}

/* ---- The state. Callers hold the mutex of the rows ---- */

static void end_row_tally(struct store_scrub *s)
{
    if (s->row_tally.audit_state) {
        s->rows->scrub_tally = NULL;
        s->digest_checker->close(s->row_tally.audit_state);
    }
    s->row_tally = (struct store_scrub_tally){0};
}

static void begin_row_tally(struct store_scrub *s)
{
    end_row_tally(s);
    s->partial_check = (struct store_partial_check){.bytes_per_step = STEP_BYTES,
                                                    .check_named = check_named_record,
                                                    .check_record = count_row,
                                                    .arg = s};
    s->row_tally = (struct store_scrub_tally){s->digest_checker, s->digest_checker->open(),
                                              &s->partial_check, false};
    s->rows->scrub_tally = &s->row_tally;
}

static bool rows_match_digest(const struct store_scrub *s)
{
    return s->applied.last_entry.index
               ? s->digest_checker->matches_digest(s->row_tally.audit_state, &s->applied)
               : !s->partial_check.key_size;
}

static bool step_in_state(struct store_scrub *s, struct store_finding *out)
{
    if (!s->row_tally.audit_state || s->row_tally.is_invalidated) {
        begin_row_tally(s);
    }
    if (!evaluate_part(s, read_and_check_next_part(s, &s->files->state), out)) {
        return false;
    }
    if (!out->status && !rows_match_digest(s)) {
        store_finding_add_rows(out, s->files->dir.path);
    }
    end_row_tally(s);
    return true;
}

/* ---- The journal. It has at most 4 MiB, and takes one step ---- */

/* Reads the whole file and discards the data. Returns 0 or an errno. It continues after a short
 * read, which may have met a bad block. */
static int read_to_end(int fd)
{
    uint8_t *memory = mem_alloc(STEP_BYTES + STORE_DIRECT_BLOCK);
    ssize_t size = 1;

    for (off_t at = 0; size > 0; at += size) {
        size = pread(fd, store_direct_align(memory), STEP_BYTES, at);
    }
    const int error = size < 0 ? errno : 0;
    mem_free(memory);
    return error;
}

static bool step_in_journal(struct store_scrub *s, struct store_finding *out)
{
    const int fd = open_direct(s, s->journal_fd);

    s->partial_check = (struct store_partial_check){.is_last_part = true,
                                                    .read_errno = fd < 0 ? -fd : read_to_end(fd)};
    if (fd >= 0) {
        fd_close(fd);
    }
    return evaluate_part(s, NULL, out);
}

/* ---- The whole scrub ---- */

void store_scrub_init(struct store_scrub *s, const struct store_files *files, int journal_fd,
                      struct store_rows *rows, const struct store_digest_checker *auditor,
                      raft_index last)
{
    *s = (struct store_scrub){.files = files,
                              .journal_fd = journal_fd,
                              .rows = rows,
                              .digest_checker = auditor,
                              .last_index_to_check = last ? last : 1,
                              .partial_check = {.bytes_per_step = STEP_BYTES,
                                                .check_named = check_named_record,
                                                .check_record = check_entry,
                                                .arg = s}};
}

/* Runs one step in the current file, and returns true if that file is finished. */
static bool step_in_current_file(struct store_scrub *s, struct store_finding *out)
{
    if (s->current_file != STORE_SCRUB_STATE) {
        return s->current_file == STORE_SCRUB_LOG ? step_in_log(s, out) : step_in_journal(s, out);
    }
    (void)pthread_mutex_lock(&s->rows->scrub_mutex);
    const bool is_over = step_in_state(s, out);
    (void)pthread_mutex_unlock(&s->rows->scrub_mutex);
    if (is_over && s->last_bad_entry.index) {
        evaluate_bad_entry(s, out);
    }
    return is_over;
}

bool store_scrub_run_step(struct store_scrub *s, struct store_finding *out)
{
    *out = (struct store_finding){0};
    if (!step_in_current_file(s, out)) {
        return false;
    }
    if (out->status ||
        s->current_file == (s->journal_fd < 0 ? STORE_SCRUB_STATE : STORE_SCRUB_JOURNAL)) {
        return true;
    }
    s->current_file++;
    return false;
}

void store_scrub_done(struct store_scrub *s)
{
    end_row_tally(s);
}
