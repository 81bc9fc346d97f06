#include "store/scrub.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "base/fd.h"
#include "store/presence.h"

enum {
    STEP_BYTES = 512 << 10,
    /* A commit may write a meta page while a step reads it. Damage is still there at the next step. */
    FAILURES_FOR_DAMAGE = 5,
};

/* ---- Records ---- */

static bool is_named(struct cursor name, const char *text)
{
    return name.left == strlen(text) && memcmp(name.data, text, name.left) == 0;
}

static const char *check_named(void *scrub, struct cursor name, struct cursor value)
{
    struct store_scrub *s = scrub;
    const char *why = store_record_check_named(name, value);

    s->has_database |= is_named(name, s->is_at_state ? STORE_NAME_ROWS : STORE_NAME_LOG);
    if (!why && is_named(name, STORE_NAME_MARK)) {
        why = store_record_get_mark(value.data, value.left, &s->mark);
        blob_unref(s->mark.at.membership);
        s->mark.at.membership = NULL;
    }
    return why;
}

/* The log may be trimmed between two steps, so only one step can see a gap. */
static const char *check_entry(void *scrub, struct cursor key, struct cursor value)
{
    struct store_scrub *s = scrub;
    struct store_entry_view entry;
    raft_index index;

    if (key.left != sizeof index) {
        return "a key has an impossible size";
    }
    memcpy(&index, key.data, sizeof index);
    const char *why = s->previous && index != s->previous + 1
                          ? "an entry is missing"
                          : store_record_get_entry(index, value.data, value.left, &entry);
    s->previous = index;
    return why;
}

static const char *count_row(void *scrub, struct cursor name, struct cursor value)
{
    const struct store_scrub *s = scrub;

    store_tally_count(&s->tally, name, value, false);
    return NULL;
}

/* ---- One step in one file ---- */

/* Opens the file that LMDB has open. Returns -errno if it cannot. A file system without O_DIRECT,
 * such as ramfs, has no disk below its cache. */
static int open_direct(const struct store_env *env)
{
    struct buf path = BUF_INIT;
    struct stat ours, theirs;

    buf_printf(&path, "%s/data.mdb", env->path);
    int fd = open(buf_str(&path), O_RDONLY | O_CLOEXEC);
    const int error = errno;
    buf_done(&path);
    if (fd < 0) {
        return -error;
    }
    if (fstat(fd, &ours) || fstat(store_env_fd(env), &theirs) ||
        !store_is_same_file(&ours, &theirs)) {
        fd_close(fd);
        return -ESTALE;
    }
    (void)fcntl(fd, F_SETFL, O_DIRECT);
    return fd;
}

/* Returns NULL, or the damage. The transaction keeps later commits from reusing the pages. */
static const char *read_part(struct store_scrub *s, const struct store_env *env)
{
    const int fd = open_direct(env);
    const char *why = NULL;
    MDB_txn *txn;

    s->previous = 0;
    s->has_database = false;
    s->mark = (struct store_mark){0};
    s->part.error = fd < 0 ? -fd : mdb_txn_begin(env->mdb, NULL, MDB_RDONLY, &txn);
    if (fd >= 0 && s->part.error == 0) {
        s->part.commit = mdb_txn_id(txn);
        why = store_pages_check_part(fd, &s->part);
        mdb_txn_abort(txn);
    }
    if (fd >= 0) {
        fd_close(fd);
    }
    return why || s->has_database ? why : "its database is missing";
}

/* Reads the next part of the current file. True: it was the last one, or `out` has a finding. */
static bool step_in(struct store_scrub *s, const struct store_env *env, struct store_finding *out)
{
    const char *name = s->is_at_state ? STORE_STATE_FILE : STORE_LOG_FILE;
    const char *why = read_part(s, env);

    s->failures = why ? s->failures + 1 : 0;
    if (s->part.error) {
        store_finding_add_error(out, s->files->dir.path, name, s->part.error);
    } else if (s->failures == FAILURES_FOR_DAMAGE) {
        store_finding_add(out, s->is_at_state ? STORE_STATE_DAMAGED : STORE_LOG_DAMAGED,
                          s->files->dir.path, name, "is damaged at page %" PRIu64 ": %s",
                          s->part.page, why);
    }
    return out->verdict || (!why && (s->part.is_last || s->previous >= s->last));
}

/* ---- The state. These hold the mutex of the rows ---- */

static void end_count(struct store_scrub *s)
{
    if (s->tally.audit) {
        s->rows->tally = NULL;
        s->auditor->close(s->tally.audit);
    }
    s->tally = (struct store_tally){0};
}

static void begin_count(struct store_scrub *s)
{
    end_count(s);
    s->part = (struct store_part){
        .bytes = STEP_BYTES, .named = check_named, .record = count_row, .arg = s};
    s->tally = (struct store_tally){s->auditor, s->auditor->open(), &s->part, false};
    s->rows->tally = &s->tally;
}

static bool rows_match(const struct store_scrub *s)
{
    return s->mark.at.index ? s->auditor->matches(s->tally.audit, &s->mark) : !s->part.key_size;
}

static bool step_in_state(struct store_scrub *s, struct store_finding *out)
{
    if (!s->tally.audit || s->tally.is_void) {
        begin_count(s);
    }
    if (!step_in(s, &s->files->state, out)) {
        return false;
    }
    if (!out->verdict && !rows_match(s)) {
        store_finding_add_rows(out, s->files->dir.path);
    }
    end_count(s);
    return true;
}

/* ---- The whole ---- */

void store_scrub_init(struct store_scrub *s, const struct store_files *files,
                      struct store_rows *rows, const struct store_auditor *auditor, raft_index last)
{
    *s = (struct store_scrub){
        .files = files,
        .rows = rows,
        .auditor = auditor,
        .last = last ? last : 1,
        .part = {.bytes = STEP_BYTES, .named = check_named, .record = check_entry, .arg = s}};
}

bool store_scrub_run(struct store_scrub *s, struct store_finding *out)
{
    *out = (struct store_finding){0};
    if (!s->is_at_state) {
        s->is_at_state = step_in(s, &s->files->log, out);
        return out->verdict != STORE_SOUND;
    }
    (void)pthread_mutex_lock(&s->rows->turns);
    const bool is_over = step_in_state(s, out);
    (void)pthread_mutex_unlock(&s->rows->turns);
    return is_over;
}

void store_scrub_done(struct store_scrub *s)
{
    end_count(s);
}
