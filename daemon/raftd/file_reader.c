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

struct config_read_waiter { /* an open `reload_data` or `check-config` request */
    uint64_t slot_token;
    mono_ms deadline;
    bool is_check_config;
    bool uses_current_read; /* the read under way will answer it */
};

struct config_file_reader {
    struct background_job *job;
    struct raftd_config_read current_read;
    struct cert_poll *cert_poll; /* if not NULL, the job checks certificates instead of reading */
    mono_ms
        counts_as_hung_at; /* when the read counts as hung; 0 if none runs, or it already does */
    /* how many of s->pending_status arrived before the running read */
    uint32_t covered_status_count;
    bool is_reload_pending, is_check_pending;
    mono_ms delay_stop_until; /* a stop waits for a reload until then; 0 if it does not wait */
    bool has_delayed_stop;    /* further reloads do not delay the stop */
    struct config_read_waiter *waiters;
    uint32_t waiters_count, waiters_capacity;
};

/* ---- The background job ---- */

static void read_config_files(struct raftd_config_read *read)
{
    read->code = config_source_load(read->source, &read->fresh, &read->errors, &read->warnings);
    if (read->code == 0 && read->is_for_reload) {
        raftd_reload_read_files(read);
    }
    if (read->code == 0 && read->is_for_check) {
        raftd_check_config_files(read);
    }
}

static void run_job(void *reader)
{
    struct config_file_reader *r = reader;

    if (r->cert_poll) {
        raftd_cert_poll_run(r->cert_poll);
    } else {
        read_config_files(&r->current_read);
    }
}

static void free_config_read(struct raftd_config_read *read)
{
    buf_done(&read->errors);
    buf_done(&read->warnings);
    tls_context_unref(read->reload_data.certs);
    raftd_api_auth_done(&read->reload_data.api_auth);
    buf_done(&read->reload_data.certs_errors);
    buf_done(&read->reload_data.api_auth_errors);
    tls_context_unref(read->check_result.certs);
    buf_done(&read->check_result.config_error);
    buf_done(&read->check_result.peer_refusal);
    memset(read, 0, sizeof *read);
}

/* ---- Requests ---- */

static void answer_timeout(struct server *s, struct command_slot *slot)
{
    struct buf why = BUF_INIT;

    buf_printf(&why,
               "raftd is still reading %s or a file that it names; check their disk. A reload "
               "takes effect when the read ends",
               s->config_source->path);
    commands_reply_error(s, slot, -RD_ETIMEOUT, buf_str(&why));
    buf_done(&why);
}

static void run_reload_or_check(void *server, struct admin_call *call,
                                struct admin_request *request)
{
    struct server *s = server;
    struct config_file_reader *r = s->config_file.reader;
    const bool is_check = strcmp(request->command, "check-config") == 0;

    r->waiters = mem_grow(r->waiters, r->waiters_count, &r->waiters_capacity, sizeof *r->waiters);
    r->waiters[r->waiters_count++] =
        (struct config_read_waiter){.slot_token = commands_slot_open(s, answer_timeout, call),
                                    .deadline = s->now + request->timeout_ms,
                                    .is_check_config = is_check};
    r->is_check_pending |= is_check;
    s->reload_wanted |= !is_check;
}

const struct admin_command raftd_file_commands[] = {
    {"check-config", ADMIN_CHANGE, ADMIN_ONCE, NULL, run_reload_or_check, NULL},
    {"reload", ADMIN_CHANGE, ADMIN_ONCE, NULL, run_reload_or_check, NULL},
    {0},
};

/* Answers the waiting checks or reloads that the finished read has served, and frees `answer`. If
 * `code` is not 0, `answer` is an error message. */
static void answer_waiters_of_read(struct server *s, bool is_check, int code, struct buf *answer)
{
    const struct config_file_reader *r = s->config_file.reader;

    for (uint32_t i = 0; i < r->waiters_count; i++) {
        const struct config_read_waiter *w = &r->waiters[i];
        struct command_slot *slot = commands_slot_find(s, w->slot_token);

        if (!slot || !w->uses_current_read || w->is_check_config != is_check) {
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
static void expire_waiters(struct server *s, struct config_file_reader *r)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < r->waiters_count; i++) {
        struct command_slot *slot = commands_slot_find(s, r->waiters[i].slot_token);

        if (slot && s->now >= r->waiters[i].deadline) {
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
static bool has_conflicting_node_id(const struct server *s, const struct config *fresh)
{
    return fresh->node_id != s->config->node_id &&
           strcmp(fresh->data_dir, s->config->data_dir) == 0 &&
           raft_membership(node_raft(s->node))->members_count;
}

static void update_config_status(struct server *s, struct raftd_config_read *read)
{
    const bool is_valid = read->code == 0 && !has_conflicting_node_id(s, &read->fresh);

    s->config_file.validity = is_valid ? SERVER_FILE_VALID : SERVER_FILE_INVALID;
    s->config_file.restart_options.size = 0;
    if (is_valid) {
        raftd_list_restart_options(s, &read->fresh, &s->config_file.restart_options);
    }
}

static void finish_config_read(struct server *s, struct config_file_reader *r)
{
    struct buf answer = BUF_INIT;

    if (r->current_read.is_for_check) {
        raftd_answer_check_config(s, &r->current_read, &answer);
        answer_waiters_of_read(s, true, 0, &answer);
    }
    if (r->current_read.is_for_reload) {
        const int code = raftd_reload(s, &r->current_read, &answer);

        answer_waiters_of_read(s, false, code, &answer);
        r->delay_stop_until = r->is_reload_pending ? r->delay_stop_until : 0;
    }
    update_config_status(s, &r->current_read);
    commands_ask_leader_report(s, r->covered_status_count);
    r->counts_as_hung_at = r->covered_status_count = 0;
    free_config_read(&r->current_read);
}

static void begin_config_read(struct server *s, struct config_file_reader *r)
{
    r->current_read.source = s->config_source;
    r->current_read.active_config = *s->config;
    r->current_read.is_for_reload = r->is_reload_pending;
    r->current_read.is_for_check = r->is_check_pending;
    r->is_reload_pending = r->is_check_pending = false;
    for (uint32_t i = 0; i < r->waiters_count; i++) {
        r->waiters[i].uses_current_read = true;
    }
    r->covered_status_count = s->pending_status.count;
    r->counts_as_hung_at = s->now + BACKGROUND_JOB_HANGS_MS;
    background_job_begin(r->job);
}

/* Schedules a reload for the next read. The group of [admin] is looked up first, so that the answer
 * covers both. */
static void queue_reload(struct server *s, struct config_file_reader *r)
{
    if (!r->is_reload_pending) {
        raftd_admin_group_refresh(s);
    }
    if (!r->delay_stop_until && !r->has_delayed_stop) {
        r->delay_stop_until = s->now + STOP_WAIT_MS;
    }
    r->has_delayed_stop = s->stop_wanted;
    r->is_reload_pending = true;
    s->reload_wanted = false;
}

static bool is_read_due(const struct server *s, const struct config_file_reader *r)
{
    return (s->pending_status.count || r->is_reload_pending || r->is_check_pending) &&
           !background_job_is_busy(r->job) && !raftd_awaits_group_lookup(s);
}

/* ---- Checking the certificate files ---- */

static void begin_cert_poll(struct server *s, struct config_file_reader *r)
{
    r->cert_poll = raftd_cert_poll_begin(s);
    r->counts_as_hung_at = s->now + BACKGROUND_JOB_HANGS_MS;
    background_job_begin(r->job);
}

static void finish_cert_poll(struct server *s, struct config_file_reader *r)
{
    raftd_cert_poll_apply(s, r->cert_poll);
    raftd_cert_poll_free(r->cert_poll);
    r->cert_poll = NULL;
    r->counts_as_hung_at = 0;
}

/* Returns when the certificate files are to be checked next, or UINT64_MAX. A pending reload goes
 * first, because it may name other files. Other reads do not, because a steady flow of them would
 * leave no time for the check. */
static mono_ms cert_poll_due(const struct server *s, const struct config_file_reader *r)
{
    return background_job_is_busy(r->job) || r->is_reload_pending ? UINT64_MAX
                                                                  : raftd_cert_poll_due(s);
}

/* ---- Opening, the turn, and closing ---- */

void raftd_config_reader_open(struct server *s)
{
    struct config_file_reader *r = s->config_file.reader = mem_zalloc(sizeof *r);

    r->job = background_job_open(s->base, "raftd-conf", run_job, r);
}

void raftd_config_reader_turn(struct server *s)
{
    struct config_file_reader *r = s->config_file.reader;

    if (s->reload_wanted) {
        queue_reload(s, r);
    }
    if (background_job_collect(r->job, 0)) {
        (r->cert_poll ? finish_cert_poll : finish_config_read)(s, r);
    }
    expire_waiters(s, r);
    r->delay_stop_until = s->now < r->delay_stop_until ? r->delay_stop_until : 0;
    if (s->now >= cert_poll_due(s, r)) {
        begin_cert_poll(s, r);
    } else if (is_read_due(s, r)) {
        begin_config_read(s, r);
    } else if (background_job_is_busy(r->job) && s->now >= r->counts_as_hung_at) {
        s->config_file.validity = SERVER_FILE_UNKNOWN;
        s->config_file.restart_options.size = r->counts_as_hung_at = r->covered_status_count = 0;
        commands_ask_leader_report(s, s->pending_status.count);
    }
}

bool raftd_reload_delays_stop(const struct server *s)
{
    return s->config_file.reader->delay_stop_until != 0;
}

mono_ms raftd_config_reader_due(const struct server *s)
{
    const struct config_file_reader *r = s->config_file.reader;
    mono_ms due =
        mono_earlier(r->delay_stop_until ? r->delay_stop_until : UINT64_MAX, cert_poll_due(s, r));

    for (uint32_t i = 0; i < r->waiters_count; i++) {
        due = mono_earlier(due, r->waiters[i].deadline);
    }
    if (s->pending_status.count && background_job_is_busy(r->job)) {
        due = mono_earlier(due, r->counts_as_hung_at);
    }
    return is_read_due(s, r) ? s->now : due;
}

void raftd_config_reader_close(struct server *s)
{
    struct config_file_reader *r = s->config_file.reader;

    buf_done(&s->config_file.restart_options);
    if (r && background_job_close(r->job, BACKGROUND_JOB_HANGS_MS)) {
        free_config_read(&r->current_read);
        raftd_cert_poll_free(r->cert_poll);
        mem_free(r->waiters);
        mem_free(r);
    }
    s->config_file.reader = NULL;
}
