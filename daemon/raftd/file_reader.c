/* Reads the configuration and the files that it names: for a reload, for `check-config`, and for
 * `status`, which shows the changes that need a restart. Between these reads, the same background
 * job checks the certificate files for cert_watch.c.
 *
 * A background job reads the files, because their disk may hang. A request waits for a read that
 * begins after it, so a tool sees the file that it has just written. While a read hangs, `status`
 * does not wait, and the other requests end at their timeouts. */
#include <string.h>

#include "base/err.h"
#include "raftd/internal.h"
#include "raftd/server/background_job.h"

/* A stop waits this long for a reload, which looks up the group and then reads the files. */
enum { STOP_WAIT_MS = 2 * BACKGROUND_JOB_HANGS_MS };

struct waiter { /* an open `reload` or `check-config` request */
    uint64_t token;
    mono_ms until;
    bool is_check;
    bool is_served; /* the read under way will answer it */
};

struct file_reader {
    struct background_job *job;
    struct raftd_config_read read;
    struct cert_poll *cert_poll; /* if not NULL, the job checks certificates instead of reading */
    mono_ms hangs_at; /* when the read counts as hung; 0 if none runs, or it already does */
    uint32_t views;   /* how many of s->views arrived before the running read */
    bool reload_is_next, check_is_next;
    mono_ms stop_at;       /* a stop waits for a reload until then; 0 if it does not wait */
    bool has_delayed_stop; /* further reloads do not delay the stop */
    struct waiter *waiters;
    uint32_t waiters_count, waiters_capacity;
};

/* ---- The background job ---- */

static void read_files(struct raftd_config_read *read)
{
    read->code = config_source_load(read->source, &read->fresh, &read->errors, &read->warnings);
    if (read->code == 0 && read->reloads) {
        raftd_reload_read(read);
    }
    if (read->code == 0 && read->checks) {
        raftd_check_read(read);
    }
}

static void run_job(void *reader)
{
    struct file_reader *r = reader;

    if (r->cert_poll) {
        raftd_cert_poll_run(r->cert_poll);
    } else {
        read_files(&r->read);
    }
}

static void read_done(struct raftd_config_read *read)
{
    buf_done(&read->errors);
    buf_done(&read->warnings);
    tls_context_unref(read->reload.certs);
    raftd_access_done(&read->reload.access);
    buf_done(&read->reload.certs_errors);
    buf_done(&read->reload.access_errors);
    tls_context_unref(read->check.certs);
    buf_done(&read->check.mistake);
    buf_done(&read->check.refusal);
    memset(read, 0, sizeof *read);
}

/* ---- Requests ---- */

static void answer_timeout(struct server *s, struct command_slot *slot)
{
    struct buf why = BUF_INIT;

    buf_printf(&why,
               "raftd is still reading %s or a file that it names; check their disk. A reload "
               "takes effect when the read ends",
               s->source->path);
    commands_reply_error(s, slot, -RD_ETIMEOUT, buf_str(&why));
    buf_done(&why);
}

static void run_request(void *server, struct admin_call *call, struct admin_request *request)
{
    struct server *s = server;
    struct file_reader *r = s->file.reader;
    const bool is_check = strcmp(request->command, "check-config") == 0;

    r->waiters = mem_grow(r->waiters, r->waiters_count, &r->waiters_capacity, sizeof *r->waiters);
    r->waiters[r->waiters_count++] =
        (struct waiter){.token = commands_slot_open(s, answer_timeout, call),
                        .until = s->now + request->timeout_ms,
                        .is_check = is_check};
    r->check_is_next |= is_check;
    s->reload_wanted |= !is_check;
}

const struct admin_command raftd_file_commands[] = {
    {"check-config", ADMIN_CHANGE, ADMIN_ONCE, NULL, run_request, NULL},
    {"reload", ADMIN_CHANGE, ADMIN_ONCE, NULL, run_request, NULL},
    {0},
};

/* Answers the waiting checks or reloads that the finished read has served, and frees `answer`. If
 * `code` is not 0, `answer` is an error message. */
static void answer_served(struct server *s, bool is_check, int code, struct buf *answer)
{
    const struct file_reader *r = s->file.reader;

    for (uint32_t i = 0; i < r->waiters_count; i++) {
        const struct waiter *w = &r->waiters[i];
        struct command_slot *slot = commands_slot_find(s, w->token);

        if (!slot || !w->is_served || w->is_check != is_check) {
            continue;
        }
        if (code) {
            commands_reply_error(s, slot, -RD_EINVALID, buf_str(answer));
        } else {
            commands_reply(s, slot, answer);
        }
    }
    buf_done(answer);
}

/* Ends the requests that are overdue, and forgets those that have ended. */
static void sweep_waiters(struct server *s, struct file_reader *r)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < r->waiters_count; i++) {
        struct command_slot *slot = commands_slot_find(s, r->waiters[i].token);

        if (slot && s->now >= r->waiters[i].until) {
            answer_timeout(s, slot);
        } else if (slot) {
            r->waiters[kept++] = r->waiters[i];
        }
    }
    r->waiters_count = kept;
}

/* ---- A read ---- */

/* Returns true if `fresh` has another node id for the same data directory, which has a member's
 * data. A restart would not apply such an id, but fail. */
static bool contradicts_data(const struct server *s, const struct config *fresh)
{
    return fresh->node_id != s->config->node_id &&
           strcmp(fresh->data_dir, s->config->data_dir) == 0 &&
           raft_membership(node_raft(s->node))->members_count;
}

static void show_read(struct server *s, struct raftd_config_read *read)
{
    const bool is_valid = read->code == 0 && !contradicts_data(s, &read->fresh);

    s->file.state = is_valid ? SERVER_FILE_VALID : SERVER_FILE_INVALID;
    s->file.needs_restart.size = 0;
    if (is_valid) {
        raftd_list_restart_options(s, &read->fresh, &s->file.needs_restart);
    }
}

static void finish_read(struct server *s, struct file_reader *r)
{
    struct buf answer = BUF_INIT;

    if (r->read.checks) {
        raftd_check(s, &r->read, &answer);
        answer_served(s, true, 0, &answer);
    }
    if (r->read.reloads) {
        const int code = raftd_reload(s, &r->read, &answer);

        answer_served(s, false, code, &answer);
        r->stop_at = r->reload_is_next ? r->stop_at : 0;
    }
    show_read(s, &r->read);
    commands_views_ask(s, r->views);
    r->hangs_at = r->views = 0;
    read_done(&r->read);
}

static void begin_read(struct server *s, struct file_reader *r)
{
    r->read.source = s->source;
    r->read.old = *s->config;
    r->read.reloads = r->reload_is_next;
    r->read.checks = r->check_is_next;
    r->reload_is_next = r->check_is_next = false;
    for (uint32_t i = 0; i < r->waiters_count; i++) {
        r->waiters[i].is_served = true;
    }
    r->views = s->views.count;
    r->hangs_at = s->now + BACKGROUND_JOB_HANGS_MS;
    background_job_begin(r->job);
}

/* Schedules a reload for the next read. The group of [admin] is looked up first, so that the answer
 * covers both. */
static void queue_reload(struct server *s, struct file_reader *r)
{
    if (!r->reload_is_next) {
        raftd_group_refresh(s);
    }
    if (!r->stop_at && !r->has_delayed_stop) {
        r->stop_at = s->now + STOP_WAIT_MS;
    }
    r->has_delayed_stop = s->stop_wanted;
    r->reload_is_next = true;
    s->reload_wanted = false;
}

static bool is_read_due(const struct server *s, const struct file_reader *r)
{
    return (s->views.count || r->reload_is_next || r->check_is_next) &&
           !background_job_is_busy(r->job) && !raftd_group_is_awaited(s);
}

/* ---- Checking the certificate files ---- */

static void begin_cert_poll(struct server *s, struct file_reader *r)
{
    r->cert_poll = raftd_cert_poll_begin(s);
    r->hangs_at = s->now + BACKGROUND_JOB_HANGS_MS;
    background_job_begin(r->job);
}

static void finish_cert_poll(struct server *s, struct file_reader *r)
{
    raftd_cert_poll_take(s, r->cert_poll);
    raftd_cert_poll_free(r->cert_poll);
    r->cert_poll = NULL;
    r->hangs_at = 0;
}

/* Returns when the certificate files are to be checked next, or UINT64_MAX. A pending reload goes
 * first, because it may name other files. Other reads do not, because a steady flow of them would
 * leave no time for the check. */
static mono_ms cert_poll_due(const struct server *s, const struct file_reader *r)
{
    return background_job_is_busy(r->job) || r->reload_is_next ? UINT64_MAX
                                                               : raftd_cert_poll_due(s);
}

/* ---- Opening, the turn, and closing ---- */

void raftd_file_open(struct server *s)
{
    struct file_reader *r = s->file.reader = mem_zalloc(sizeof *r);

    r->job = background_job_open(s->base, "raftd-conf", run_job, r);
}

void raftd_file_turn(struct server *s)
{
    struct file_reader *r = s->file.reader;

    if (s->reload_wanted) {
        queue_reload(s, r);
    }
    if (background_job_collect(r->job, 0)) {
        (r->cert_poll ? finish_cert_poll : finish_read)(s, r);
    }
    sweep_waiters(s, r);
    r->stop_at = s->now < r->stop_at ? r->stop_at : 0;
    if (s->now >= cert_poll_due(s, r)) {
        begin_cert_poll(s, r);
    } else if (is_read_due(s, r)) {
        begin_read(s, r);
    } else if (background_job_is_busy(r->job) && s->now >= r->hangs_at) {
        s->file.state = SERVER_FILE_UNKNOWN;
        s->file.needs_restart.size = r->hangs_at = r->views = 0;
        commands_views_ask(s, s->views.count);
    }
}

bool raftd_file_delays_stop(const struct server *s)
{
    return s->file.reader->stop_at != 0;
}

mono_ms raftd_file_due(const struct server *s)
{
    const struct file_reader *r = s->file.reader;
    mono_ms due = mono_earlier(r->stop_at ? r->stop_at : UINT64_MAX, cert_poll_due(s, r));

    for (uint32_t i = 0; i < r->waiters_count; i++) {
        due = mono_earlier(due, r->waiters[i].until);
    }
    if (s->views.count && background_job_is_busy(r->job)) {
        due = mono_earlier(due, r->hangs_at);
    }
    return is_read_due(s, r) ? s->now : due;
}

void raftd_file_close(struct server *s)
{
    struct file_reader *r = s->file.reader;

    buf_done(&s->file.needs_restart);
    if (r && background_job_close(r->job, BACKGROUND_JOB_HANGS_MS)) {
        read_done(&r->read);
        raftd_cert_poll_free(r->cert_poll);
        mem_free(r->waiters);
        mem_free(r);
    }
    s->file.reader = NULL;
}
