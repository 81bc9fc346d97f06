#include "raftd/server/files.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "base/minmax.h"
#include "core/state/audit.h"
#include "raftd/server/background_job.h"
#include "raftd/server/server.h"

/* For tests and measurements: the milliseconds before and between the scrubs. */
#define SCRUB_VARIABLE "RAFTD_TEST_SCRUB_MS"

enum {
    POLL_MS = 1000,
    LATE_MS = 10000,
    HOUR_MS = 3600 * 1000,
    SCRUB_EVERY_MS = 24 * HOUR_MS,
    SCRUB_FIRST_MS = HOUR_MS,      /* a start has read the files, though perhaps from the cache */
    SCRUB_AGAIN_MS = 60000,        /* retry after a scrub could not read the files */
    SUSPECT_EVERY_MS = 10 * 60000, /* a receiver with a full disk refuses each snapshot */
    PAUSE_TIMES = 29,              /* a pause lasts this many times as long as the step before it */
    PAUSE_MS_MAX = 5000,
    REREAD_MS = 1000, /* after a read error, so that a short outage of the disk is no damage */
};

/* ---- The background jobs ---- */

static void *open_audit(void)
{
    return audit_new();
}

static void count_row(void *audit, const struct store_row *row)
{
    audit_count(audit, row->key, row->key_size, row->value, row->value_size, row->deleted);
}

static bool matches_mark(void *audit, const struct store_applied *mark)
{
    return audit_matches(audit, mark->revision, mark->digest);
}

static void close_audit(void *audit)
{
    audit_free(audit);
}

const struct store_auditor server_auditor = {open_audit, count_row, matches_mark, close_audit};

static void run_presence_check(void *arg)
{
    struct files_job *job = arg;

    job->found = store_check_files(job->store);
}

static void run_step(void *arg)
{
    struct files_job *job = arg;
    const uint64_t began_us = mono_now_us();

    job->is_over = store_scrub_step(job->store, &job->found);
    job->took_us = mono_now_us() - began_us;
}

static bool is_busy(const struct files_check *c)
{
    return c->runner && background_job_is_busy(c->runner);
}

static void run_if_due(const struct server *s, struct files_check *c)
{
    if (c->runner && !is_busy(c) && s->now >= c->at) {
        c->at = s->now;
        background_job_begin(c->runner);
    }
}

/* ---- The findings ---- */

enum store_file_status server_files_status(const struct server *s)
{
    return s->files.presence.found.status == STORE_LOST ? STORE_LOST : s->files.damage.status;
}

/* Returns why the check is inconclusive, because it is late or has failed, or NULL if it is
 * conclusive. */
static const char *why_inconclusive(const struct server *s, const struct files_check *c)
{
    if (is_busy(c) && s->now >= c->at + LATE_MS) {
        return "a check of the files in data_dir has had no answer from the disk for over 10s";
    }
    return c->found.status == STORE_UNCHECKED ? c->found.text : NULL;
}

static void report_findings(struct server *s)
{
    const struct server_files *f = &s->files;
    const enum store_file_status status = server_files_status(s);
    const char *inconclusive = why_inconclusive(s, &f->presence) ? why_inconclusive(s, &f->presence)
                                                                 : why_inconclusive(s, &f->scrub);

    node_set_finding(s->node, PROBLEM_FILES_LOST,
                     status == STORE_LOST ? f->presence.found.text : NULL);
    node_set_finding(s->node, PROBLEM_FILES_DAMAGED, f->damage.status ? f->damage.text : NULL);
    node_set_finding(s->node, PROBLEM_FILES_UNCHECKED, status ? NULL : inconclusive);
    node_set_log_lost(s->node, status >= STORE_LOG_DAMAGED);
}

void server_files_suspect(struct server *s, bool is_certain)
{
    s->files.is_suspect = true;
    s->files.hurry_at = s->now;
    if (is_certain) {
        store_finding_add_rows(&s->files.damage, s->config->data_dir);
    }
}

void server_files_check_batch(struct server *s)
{
    const struct store_finding *found = store_batch_finding(s->store);

    if (found->status == STORE_LOST) {
        s->files.presence.found = *found;
        s->files.is_presence_outdated = is_busy(&s->files.presence);
        report_findings(s);
    }
}

/* Stores the result of the check that the files exist. A loss ends only if a check that began after
 * it has found all files. */
static void finish_presence_check(struct server *s)
{
    struct server_files *f = &s->files;
    const struct store_finding *found = &f->presence.job.found;

    if (!f->is_presence_outdated &&
        (f->presence.found.status != STORE_LOST || found->status != STORE_UNCHECKED)) {
        f->presence.found = *found;
    }
    f->is_presence_outdated = false;
    f->presence.at = s->now + POLL_MS;
}

void server_files_check_refusal(struct server *s, const struct node_out *out)
{
    if (out->snapshot.how == NODE_SNAPSHOT_REFUSED) {
        server_files_suspect(s, false);
    }
}

/* ---- The scrub ---- */

/* Returns true if a scrub is useful now: the log is not known to be damaged, and there is a
 * checkpoint. Before the first checkpoint, state/ may have damaged rows that the log is about to
 * replace. */
static bool may_scrub(const struct server *s)
{
    return node_checkpointed_to(s->node) && server_files_status(s) < STORE_LOG_DAMAGED;
}

static mono_ms scrub_due(const struct server_files *f)
{
    return f->is_suspect ? mono_earlier(f->suspect_at, f->scrub_at) : f->scrub_at;
}

/* Starts a scrub. It speeds up after an hour, because new keys could otherwise keep it from
 * reaching the last row. */
static void begin_scrub(struct server *s)
{
    struct server_files *f = &s->files;

    f->scrub_began = f->scrub.at = s->now;
    f->hurry_at = s->now + (f->is_suspect ? 0 : HOUR_MS);
    f->suspect_at = f->is_suspect ? s->now + SUSPECT_EVERY_MS : f->suspect_at;
    f->is_suspect = false;
    store_scrub_begin(s->store, &server_auditor);
    f->scrub.runner = background_job_open(s->base, "raftd-scrub", run_step, &f->scrub.job);
}

static void end_scrub(struct server *s)
{
    struct server_files *f = &s->files;
    const struct store_finding *found = &f->scrub.job.found;
    const bool has_failed = found->status == STORE_UNCHECKED;

    (void)background_job_close(f->scrub.runner, 0);
    f->scrub.runner = NULL;
    f->scrub.found = *found;
    f->scrub_at = has_failed ? s->now + min_u64(SCRUB_AGAIN_MS, f->scrub_every_ms)
                             : f->scrub_began + f->scrub_every_ms;
    const raft_index to_drop = found->status ? 0 : store_scrub_entry_to_drop(s->store);
    if (!has_failed && found->status > f->damage.status) {
        f->damage = *found;
    } else if (to_drop) {
        node_drop_damaged(s->node, to_drop);
    } else if (!found->status) {
        log_info("store", "read the log and the state from the disk: they are intact",
                 LOG_U64("took_ms", s->now - f->scrub_began));
    }
}

static void finish_scrub_step(struct server *s)
{
    struct server_files *f = &s->files;
    const uint64_t pause_us = f->scrub.job.took_us * (s->now >= f->hurry_at ? 1 : PAUSE_TIMES);

    f->scrub.at = s->now + min_u64(pause_us / 1000 + 1, PAUSE_MS_MAX);
    if (f->scrub.job.is_over) {
        end_scrub(s);
    } else if (f->scrub.job.found.status == STORE_UNCHECKED) {
        f->scrub.at = s->now + min_u64(REREAD_MS, f->scrub_every_ms);
    }
}

/* ---- The turn ---- */

void server_files_turn(struct server *s)
{
    struct server_files *f = &s->files;

    if (background_job_collect(f->presence.runner, 0)) {
        finish_presence_check(s);
    }
    if (f->scrub.runner && background_job_collect(f->scrub.runner, 0)) {
        finish_scrub_step(s);
    }
    run_if_due(s, &f->presence);
    if (may_scrub(s)) {
        if (!f->scrub.runner && s->now >= scrub_due(f)) {
            begin_scrub(s);
        }
        run_if_due(s, &f->scrub);
    }
    report_findings(s);
}

/* Returns when the next file check or scrub step is due. A check that is late needs no turn of its
 * own, because the node's timers cause many. */
mono_ms server_files_due(const struct server *s)
{
    const struct server_files *f = &s->files;
    const mono_ms presence_at = is_busy(&f->presence) ? UINT64_MAX : f->presence.at;

    if (!may_scrub(s) || is_busy(&f->scrub)) {
        return presence_at;
    }
    return mono_earlier(presence_at, f->scrub.runner ? f->scrub.at : scrub_due(f));
}

void server_files_open(struct server *s)
{
    const char *text = getenv(SCRUB_VARIABLE); /* NOLINT(concurrency-mt-unsafe): it never changes */
    const uint64_t test_ms = text ? strtoull(text, NULL, 10) : 0;
    struct server_files *f = &s->files;

    f->presence.job.store = f->scrub.job.store = s->store;
    f->presence.runner =
        background_job_open(s->base, "raftd-files", run_presence_check, &f->presence.job);
    f->scrub_every_ms = test_ms ? test_ms : SCRUB_EVERY_MS;
    f->scrub_at = s->now + (test_ms ? test_ms : SCRUB_FIRST_MS);
}

/* Logs an error and exits without waiting for a read that hangs. The files are valid as they are,
 * so a disk that does not answer must not keep the process from ending. */
[[noreturn]] void server_exit_on_hung_read(const struct server *s)
{
    log_error("raftd", "the disk hangs: a read is outstanding, raftd ends without it",
              LOG_STR("path", s->config->data_dir), LOG_U64("waited_ms", SERVER_READ_WAIT_MS),
              LOG_STR("do", "check the disk and the kernel log"));
    log_exit(RD_EXIT_IO);
}

void server_files_close(struct server *s)
{
    struct background_job *jobs[] = {s->files.presence.runner, s->files.scrub.runner};

    for (size_t i = 0; i < sizeof jobs / sizeof jobs[0]; i++) {
        if (jobs[i] && !background_job_close(jobs[i], SERVER_READ_WAIT_MS)) {
            server_exit_on_hung_read(s);
        }
    }
}
