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

static void *open_row_digest(void)
{
    return audit_new();
}

static void add_row_to_digest(void *audit, const struct store_row *row)
{
    audit_count_row(audit, row->key, row->key_size, row->value, row->value_size, row->deleted);
}

static bool digest_matches_checkpoint(void *audit, const struct store_applied *mark)
{
    return audit_matches_digest(audit, mark->revision, mark->digest);
}

static void free_row_digest(void *audit)
{
    audit_free(audit);
}

const struct store_digest_checker server_auditor = {open_row_digest, add_row_to_digest,
                                                    digest_matches_checkpoint, free_row_digest};

static void run_existence_check(void *arg)
{
    struct files_check_job *job = arg;

    job->result = store_check_files(job->store);
}

static void run_scrub_step(void *arg)
{
    struct files_check_job *job = arg;
    const uint64_t began_us = mono_now_us();

    job->is_scrub_complete = store_scrub_step(job->store, &job->result);
    job->took_us = mono_now_us() - began_us;
}

static bool is_check_running(const struct data_files_check *c)
{
    return c->background_job && background_job_is_busy(c->background_job);
}

static void start_check_if_due(const struct server *s, struct data_files_check *c)
{
    if (!is_check_running(c) && s->now >= c->run_starts_at) {
        c->run_starts_at = s->now;
        background_job_begin(c->background_job);
    }
}

/* ---- The findings ---- */

enum store_file_status server_files_status(const struct server *s)
{
    return s->integrity.existence_check.last_result.status == STORE_LOST
               ? STORE_LOST
               : s->integrity.worst_damage.status;
}

/* Returns why the check is inconclusive, because it is late or has failed, or NULL if it is
 * conclusive. */
static const char *why_inconclusive(const struct server *s, const struct data_files_check *c)
{
    if (is_check_running(c) && s->now >= c->run_starts_at + LATE_MS) {
        return "a check of the files in data_dir has had no answer from the disk for over 10s";
    }
    return c->last_result.status == STORE_UNCHECKED ? c->last_result.text : NULL;
}

static void report_findings(struct server *s)
{
    const struct server_file_integrity *f = &s->integrity;
    const enum store_file_status status = server_files_status(s);
    const char *inconclusive = why_inconclusive(s, &f->existence_check)
                                   ? why_inconclusive(s, &f->existence_check)
                                   : why_inconclusive(s, &f->scrub);

    node_set_finding(s->node, PROBLEM_FILES_LOST,
                     status == STORE_LOST ? f->existence_check.last_result.text : NULL);
    node_set_finding(s->node, PROBLEM_FILES_DAMAGED,
                     f->worst_damage.status ? f->worst_damage.text : NULL);
    node_set_finding(s->node, PROBLEM_FILES_UNCHECKED, status ? NULL : inconclusive);
    node_set_log_lost(s->node, status >= STORE_LOG_DAMAGED);
}

void server_files_suspect_damage(struct server *s, bool is_certain)
{
    s->integrity.suspects_damage = true;
    s->integrity.fast_scrub_from = s->now;
    if (is_certain) {
        store_finding_add_rows(&s->integrity.worst_damage, s->config->data_dir);
    }
}

void server_files_report_if_lost(struct server *s)
{
    const struct store_finding *found = store_batch_file_check(s->store);

    if (found->status == STORE_LOST) {
        s->integrity.existence_check.last_result = *found;
        s->integrity.is_check_result_stale = is_check_running(&s->integrity.existence_check);
        report_findings(s);
    }
}

/* Stores the result of the check that the files exist. A loss ends only if a check that began after
 * it has found all files. */
static void finish_existence_check(struct server *s)
{
    struct server_file_integrity *f = &s->integrity;
    const struct store_finding *found = &f->existence_check.job_data.result;

    if (!f->is_check_result_stale &&
        (f->existence_check.last_result.status != STORE_LOST || found->status != STORE_UNCHECKED)) {
        f->existence_check.last_result = *found;
    }
    f->is_check_result_stale = false;
    f->existence_check.run_starts_at = s->now + POLL_MS;
}

void server_files_scrub_if_refused(struct server *s, const struct node_out *out)
{
    if (out->ended_snapshot.outcome == NODE_SNAPSHOT_REFUSED) {
        server_files_suspect_damage(s, false);
    }
}

/* ---- The scrub ---- */

/* Returns true if a scrub is useful now: the log is not known to be damaged, and there is a
 * checkpoint. Before the first checkpoint, state/ may have damaged rows that the log is about to
 * replace. */
static bool may_scrub(const struct server *s)
{
    return node_checkpoint_index(s->node) && server_files_status(s) < STORE_LOG_DAMAGED;
}

static mono_ms scrub_due(const struct server_file_integrity *f)
{
    return f->suspects_damage ? mono_earlier(f->suspect_scrub_not_before, f->next_scrub_at)
                              : f->next_scrub_at;
}

/* Starts a scrub. It speeds up after an hour, because new keys could otherwise keep it from
 * reaching the last row. */
static void begin_scrub(struct server *s)
{
    struct server_file_integrity *f = &s->integrity;

    f->scrub_began = f->scrub.run_starts_at = s->now;
    f->fast_scrub_from = s->now + (f->suspects_damage ? 0 : HOUR_MS);
    f->suspect_scrub_not_before =
        f->suspects_damage ? s->now + SUSPECT_EVERY_MS : f->suspect_scrub_not_before;
    f->suspects_damage = false;
    store_scrub_begin(s->store, &server_auditor);
    f->is_scrubbing = true;
    /* The thread stays for the next scrub. Each new thread may get another of glibc's heaps, and
     * each of these would keep the memory that the scrub has freed. */
    if (!f->scrub.background_job) {
        f->scrub.background_job =
            background_job_open(s->base, "raftd-scrub", run_scrub_step, &f->scrub.job_data);
    }
}

static void end_scrub(struct server *s)
{
    struct server_file_integrity *f = &s->integrity;
    const struct store_finding *found = &f->scrub.job_data.result;
    const bool has_failed = found->status == STORE_UNCHECKED;

    f->is_scrubbing = false;
    f->scrub.last_result = *found;
    f->next_scrub_at = has_failed ? s->now + min_u64(SCRUB_AGAIN_MS, f->scrub_every_ms)
                                  : f->scrub_began + f->scrub_every_ms;
    const raft_index to_drop = found->status ? 0 : store_scrub_entry_to_drop(s->store);
    if (!has_failed && found->status > f->worst_damage.status) {
        f->worst_damage = *found;
    } else if (to_drop) {
        node_report_damaged_entry(s->node, to_drop);
    } else if (!found->status) {
        log_info("store", "read the log and the state from the disk: they are intact",
                 LOG_U64("took_ms", s->now - f->scrub_began));
    }
}

static void finish_scrub_step(struct server *s)
{
    struct server_file_integrity *f = &s->integrity;
    const uint64_t pause_us =
        f->scrub.job_data.took_us * (s->now >= f->fast_scrub_from ? 1 : PAUSE_TIMES);

    f->scrub.run_starts_at = s->now + min_u64(pause_us / 1000 + 1, PAUSE_MS_MAX);
    if (f->scrub.job_data.is_scrub_complete) {
        end_scrub(s);
    } else if (f->scrub.job_data.result.status == STORE_UNCHECKED) {
        f->scrub.run_starts_at = s->now + min_u64(REREAD_MS, f->scrub_every_ms);
    }
}

/* ---- The turn ---- */

void server_files_turn(struct server *s)
{
    struct server_file_integrity *f = &s->integrity;

    if (background_job_collect(f->existence_check.background_job, 0)) {
        finish_existence_check(s);
    }
    if (f->scrub.background_job && background_job_collect(f->scrub.background_job, 0)) {
        finish_scrub_step(s);
    }
    start_check_if_due(s, &f->existence_check);
    if (may_scrub(s)) {
        if (!f->is_scrubbing && s->now >= scrub_due(f)) {
            begin_scrub(s);
        }
        if (f->is_scrubbing) {
            start_check_if_due(s, &f->scrub);
        }
    }
    report_findings(s);
}

/* Returns when the next file check or scrub step is due. A check that is late needs no turn of its
 * own, because the node's timers cause many. */
mono_ms server_files_due(const struct server *s)
{
    const struct server_file_integrity *f = &s->integrity;
    const mono_ms presence_at =
        is_check_running(&f->existence_check) ? UINT64_MAX : f->existence_check.run_starts_at;

    if (!may_scrub(s) || is_check_running(&f->scrub)) {
        return presence_at;
    }
    return mono_earlier(presence_at, f->is_scrubbing ? f->scrub.run_starts_at : scrub_due(f));
}

void server_files_open(struct server *s)
{
    const char *text = getenv(SCRUB_VARIABLE); /* NOLINT(concurrency-mt-unsafe): it never changes */
    const uint64_t test_ms = text ? strtoull(text, NULL, 10) : 0;
    struct server_file_integrity *f = &s->integrity;

    f->existence_check.job_data.store = f->scrub.job_data.store = s->store;
    f->existence_check.background_job = background_job_open(
        s->base, "raftd-files", run_existence_check, &f->existence_check.job_data);
    f->scrub_every_ms = test_ms ? test_ms : SCRUB_EVERY_MS;
    f->next_scrub_at = s->now + (test_ms ? test_ms : SCRUB_FIRST_MS);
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
    struct background_job *jobs[] = {s->integrity.existence_check.background_job,
                                     s->integrity.scrub.background_job};

    for (size_t i = 0; i < sizeof jobs / sizeof jobs[0]; i++) {
        if (jobs[i] && !background_job_close(jobs[i], SERVER_READ_WAIT_MS)) {
            server_exit_on_hung_read(s);
        }
    }
}
