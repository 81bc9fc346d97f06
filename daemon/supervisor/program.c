#include "supervisor/program.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/client.h"
#include "client/output.h"
#include "supervisor/process/pin.h"
#include "supervisor/rules/exit_wait.h"

enum {
    CGROUP_POLL_MS_MIN = 10,
    CGROUP_POLL_MS_MAX = 2000
}; /* between two checks of the control groups */
enum { DAEMONIZE_MS = 10000 }; /* a program that starts a daemon exits within this time */

/* ---- The start ---- */

static int set_env_text(const char *name, const char *text)
{
    return setenv(name, text, 1); /* NOLINT(concurrency-mt-unsafe): one thread */
}

static int set_env_number(const char *name, uint64_t value)
{
    char text[24];

    (void)snprintf(text, sizeof text, "%" PRIu64, value);
    return set_env_text(name, text);
}

/* Sets the environment variables that describe the lock. Returns nonzero on failure. A nested
 * raftctl finds the lock in RAFTD_HELD, and so does not wait for it. */
static int set_env_of_lock(const struct resource_context *c)
{
    const struct tenure *t = &c->supervisor->tenure;
    struct buf held = BUF_INIT;
    char lease[24];

    if (!t->lease) {                   /* exec within lock: the fencing token is a term again */
        return unsetenv("RAFTD_LOCK"); /* NOLINT(concurrency-mt-unsafe): one thread */
    }
    (void)snprintf(lease, sizeof lease, "%" PRIx64, t->lease);
    buf_printf(&held, "%s%s:%" PRIu64 ",", c->enclosing_locks, t->cluster_id, t->deadline.fence);
    const int code = set_env_text("RAFTD_LOCK", c->invocation->args[0]) ||
                     set_env_text("RAFTD_LEASE", lease) ||
                     set_env_text("RAFTD_HELD", buf_str(&held));
    buf_done(&held);
    return code;
}

int program_set_environment(const struct resource_context *c, struct ctl_error *e)
{
    const struct tenure *t = &c->supervisor->tenure;

    if (set_env_of_lock(c) || set_env_number("RAFTD_FENCE", t->deadline.fence) ||
        set_env_number("RAFTD_TERM", t->term) || set_env_number("RAFTD_NODE_ID", t->node) ||
        set_env_text("RAFTD_CLUSTER_ID", t->cluster_id)) {
        return ctl_fail(e, -RD_EINVALID, "cannot set the environment of %s: %s",
                        supervisor_program_name(c->supervisor), err_text(-errno));
    }
    return 0;
}

static int set_up_terminal_and_signals(struct program *p, struct resource_context *c)
{
    p->has_run = true;
    p->terminal_fd = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    p->was_in_foreground = tcgetpgrp(p->terminal_fd) == getpgrp();
    relay_catch_all(&c->signal_relay);
    return p->terminal_fd >= 0 ? relay_fork_for_job_control(&c->signal_relay, client_fd(c->client))
                               : 0;
}

static int launch(struct program *p, struct resource_context *c, struct ctl_error *e)
{
    struct spawn command = c->spawn;

    guard_kill_guardian(&c->queue_guard); /* it would not wait for the end of the program */
    command.argv = c->invocation->program_argv;
    p->is_executable_missing = command.argv[0] && spawn_find_program(command.argv[0]);
    int code = p->has_run ? 0 : set_up_terminal_and_signals(p, c);
    command.has_terminal = p->terminal_fd >= 0;
    code = code ? code : job_start(&c->job, &command, &c->supervisor->tenure.deadline);
    if (code) {
        return ctl_fail(e, -RD_EINVALID, "cannot start the guardian of %s: %s",
                        supervisor_program_name(c->supervisor), err_text(code));
    }
    if (command.has_terminal) {
        spawn_set_title(&command, "exec-keeper");
        (void)pin_memory(); /* this process is a fork */
    }
    return 0;
}

static void start_program_resource(struct resource *r, struct resource_context *c)
{
    struct program *p = r->self;

    if (program_set_environment(c, &r->error) || launch(p, c, &r->error)) {
        resource_report_error(r, EVENT_DOWN)->exit_status = SUPERVISOR_LOST;
        resource_report_cause(r, &(struct cause){.code = CAUSE_OTHER});
    }
    p->started_at = mono_now_ms();
    (void)retry_later(&p->cgroup_poll, p->started_at, CGROUP_POLL_MS_MIN, CGROUP_POLL_MS_MAX);
    r->fds[1] = c->signal_relay.fd;
}

/* ---- The end of the program ---- */

static int fail_cannot_execute(const char *name, int error, struct ctl_error *e)
{
    int status = spawn_errno_to_exit_status(error);
    int code = status == SPAWN_NOT_FOUND ? -RD_ENOT_FOUND : -RD_EINVALID;

    (void)ctl_fail(e, error == EACCES ? -RD_EPERMISSION : code, "cannot run %s: %s", name,
                   err_text(-error));
    e->exit_status = status;
    return e->code;
}

static int error_of_job(const struct job *j, const char *name, struct ctl_error *e)
{
    if (j->start_errno) {
        return ctl_fail(e, -RD_EINVALID, "the guardian of %s cannot work: %s", name,
                        err_text(-j->start_errno));
    }
    if (j->guardian_died) {
        return ctl_fail(
            e, -RD_EINVALID,
            "the guardian of %s was killed, so the program was killed, too. If nothing has sent "
            "SIGKILL to exec-guard, that process was late: see \"Locked memory\" in raftctl(1)",
            name);
    }
    e->exit_status = j->status;
    return j->exec_errno ? fail_cannot_execute(name, j->exec_errno, e) : 0;
}

/* Returns the reason for the release after the program has ended. A signal that raftctl has
 * received, too, was meant to end the program, and counts as a normal release of a lock. For the
 * leadership it counts as a stop, because only a finished program keeps the leadership from
 * moving. */
static enum release_cause release_cause_after_exit(const struct resource_context *c)
{
    const struct job *j = &c->job;
    const bool was_meant = relay_has_received(&c->signal_relay, j->signal ? j->signal : SIGINT);

    if (relay_has_received(&c->signal_relay, SIGTERM) ||
        (was_meant && c->supervisor->settings.claim_kind == &claim_of_leadership)) {
        return ENDING_STOPPED;
    }
    bool has_failed = j->guardian_died || j->exec_errno || (j->status != 0 && !was_meant);
    return has_failed ? ENDING_DIED : ENDING_RELEASED;
}

/* Reports the failure of a service that has exited by itself with 0 and left processes behind. It
 * has probably started its daemon in the background. A restart cannot repair that, unless the
 * program had run in the foreground for a while. */
static void report_leftovers(struct program *p, const struct resource_context *c)
{
    struct resource *r = &p->resource;
    const char *name = supervisor_program_name(c->supervisor), *left = c->job.leftovers.text;

    (void)ctl_fail(&r->error, -RD_EINVALID,
                   "%s has exited with 0, and the processes that it left behind were stopped: %s. "
                   "Run the program in the foreground, so that raftctl can supervise it",
                   name, left);
    r->error.exit_status = mono_now_ms() < p->started_at + DAEMONIZE_MS + EXIT_WAIT_SERVICE_MS
                               ? SUPERVISOR_FAILED
                               : SUPERVISOR_LOST;
    resource_report_error(r, EVENT_DOWN)->release_cause = ENDING_DIED;
    resource_report_cause(r, &(struct cause){.code = CAUSE_DAEMONIZED});
}

static struct cause cause_of_program_end(const struct job *j, enum release_cause ending,
                                         const char *program)
{
    if (ending == ENDING_STOPPED) {
        return (struct cause){.code = CAUSE_STOPPED};
    }
    if (j->guardian_died) {
        return (struct cause){.code = CAUSE_RAFTCTL_DIED};
    }
    if (j->exec_errno || j->start_errno) {
        struct cause cause = {.code = CAUSE_NOT_STARTED,
                              .status_or_timeout =
                                  (uint32_t)(j->exec_errno ? j->exec_errno : j->start_errno)};

        cause_copy_printable_text(cause.last_output_line, sizeof cause.last_output_line,
                                  cursor_over(program, strlen(program)));
        return cause;
    }
    return (struct cause){.code = j->signal ? CAUSE_SIGNAL : CAUSE_EXIT,
                          .status_or_timeout = (uint32_t)(j->signal ? j->signal : j->status)};
}

static void report_end(struct resource *r, const struct resource_context *c)
{
    const struct cause cause = cause_of_program_end(&c->job, release_cause_after_exit(c),
                                                    supervisor_program_name(c->supervisor));

    r->error.code = error_of_job(&c->job, supervisor_program_name(c->supervisor), &r->error);
    r->error.exit_status =
        c->job.start_errno || c->job.guardian_died ? SUPERVISOR_LOST : r->error.exit_status;
    resource_report_error(r, EVENT_DOWN)->release_cause = release_cause_after_exit(c);
    resource_report_cause(r, &cause);
    if (c->job.leftovers.text[0] && !r->error.code && !c->supervisor->tenure.stop_began_at &&
        !relay_has_received(&c->signal_relay, SIGTERM) &&
        !relay_has_received(&c->signal_relay, SIGINT)) {
        report_leftovers(r->self, c);
    }
    r->pending_event.was_killed = c->job.has_sent_sigkill || c->job.guardian_died;
}

/* ---- While the program runs ---- */

/* Returns true if a process of the program has left raftctl's control group, as with su or
 * systemd-run --scope. raftd must then no longer treat an empty group as the end of the program.
 * Programs usually move at their start, so the first checks are frequent. */
static bool has_left_cgroup(struct program *p, struct resource_context *c, mono_ms now)
{
    if (now < p->cgroup_poll.at) {
        return false;
    }
    const bool is_within = c->cgroup[0] && family_is_in_cgroup(&c->job.descendants, c->cgroup);
    p->cgroup_poll.at =
        is_within ? retry_later(&p->cgroup_poll, now, CGROUP_POLL_MS_MIN, CGROUP_POLL_MS_MAX)
                  : UINT64_MAX;
    return c->cgroup[0] && !is_within;
}

static bool report_event_once(struct program *p, enum event_type type, bool is_true)
{
    if (!is_true || p->reported_event_bits & 1U << type) {
        return false;
    }
    p->reported_event_bits |= 1U << type;
    (void)resource_report(&p->resource, type);
    return true;
}

/* Prints once which processes a job that has exited is waiting for. `once` hides its other
 * messages, so this one depends only on --quiet. */
static void print_descendant_wait(struct program *p, const struct resource_context *c)
{
    struct ctl ctl = *c->ctl;

    if (c->job.awaits_children_since && !p->has_printed_child_wait) {
        p->has_printed_child_wait = true;
        ctl.quiet = c->invocation->given[OPT_QUIET];
        ctl_note(&ctl, "raftctl: %s: %s has exited; waiting for its background processes: %s",
                 c->invocation->command->name, supervisor_program_name(c->supervisor),
                 c->job.awaited_descendants.text);
    }
}

/* Names the detached processes of a job that the guardian has just stopped. That is no failure. */
static void warn_of_stopped_helpers(struct resource_context *c)
{
    if (c->spawn.is_job && c->job.leftovers.text[0]) {
        ctl_warn(c->invocation->command->name,
                 "%s has exited, and its processes have been idle for %ds, so the detached ones "
                 "were stopped: %s",
                 supervisor_program_name(c->supervisor), EXIT_WAIT_IDLE_MS / 1000,
                 c->job.leftovers.text);
        c->job.leftovers.text[0] = 0;
    }
}

/* Forwards a signal to the program. A stop may take long, so a second Ctrl-C during the stop kills
 * the program. */
static void forward_signal(struct program *p, struct resource_context *c, int number)
{
    job_signal(&c->job, number, p->terminal_fd >= 0 && relay_consume_pending(number));
    if (number == SIGINT && c->job.stop_deadline) {
        if (p->was_interrupted) {
            job_stop(&c->job, &c->supervisor->tenure.deadline, 0, mono_now_ms());
        }
        p->was_interrupted = true;
    }
}

/* Forwards signals, polls the guardian, and reports the program's events. The guardian reports the
 * process before its exec, so a program that was missing at the launch is reported as still
 * starting. */
static void poll_program_resource(struct resource *r, struct resource_context *c)
{
    struct program *p = r->self;
    struct job *j = &c->job;
    int number;

    while ((number = relay_next_signal(&c->signal_relay)) != 0) {
        forward_signal(p, c, number);
    }
    job_poll_guardian(j, mono_now_ms());
    print_descendant_wait(p, c);
    warn_of_stopped_helpers(c);
    if (report_event_once(p, EVENT_EXPIRED, j->has_expired || j->missed_start_deadline)) {
        r->pending_event.error.text =
            j->has_expired ? NULL : "the lease ended before it was started";
    } else if (j->all_processes_gone) {
        report_end(r, c);
    } else if (report_event_once(p, EVENT_UP, j->process_group)) {
        r->pending_event.is_starting = p->is_executable_missing || j->is_ending;
    } else if (!report_event_once(p, EVENT_SIGTERM_FORWARDED,
                                  relay_has_received(&c->signal_relay, SIGTERM)) &&
               !report_event_once(p, EVENT_ENDS, j->has_ended)) {
        (void)report_event_once(p, EVENT_ESCAPED, has_left_cgroup(p, c, mono_now_ms()));
    }
    r->fds[0] = job_fd(j);
    r->next_poll_at = mono_earlier(job_next_poll_at(j, mono_now_ms()), p->cgroup_poll.at);
}

static void renew_program_deadline(struct resource *r, struct resource_context *c)
{
    (void)r;
    job_renew_deadline(&c->job, &c->supervisor->tenure.deadline);
}

/* Returns the time from SIGTERM to SIGKILL. A SIGTERM to raftctl is a planned stop, too: a wrapper
 * script ends at once, while the program that it has started still saves its data. */
static uint64_t stop_grace_ms(const struct resource_context *c)
{
    const struct tenure *t = &c->supervisor->tenure;
    const bool is_planned =
        t->is_planned_move || (!t->stop_began_at && relay_has_received(&c->signal_relay, SIGTERM));

    return is_planned ? supervisor_planned_grace_ms(c->supervisor) : t->deadline.grace_ms;
}

static void stop_program_resource(struct resource *r, struct resource_context *c)
{
    if (!r->has_pending_event) { /* a pending report means that the start failed */
        job_stop(&c->job, &c->supervisor->tenure.deadline, stop_grace_ms(c), mono_now_ms());
    }
}

/* ---- Before and after the supervisor's work ---- */

int program_open(struct program *p, struct resource_context *c, const char **absent,
                 struct ctl_error *e)
{
    static const struct resource_kind kind = {.start = start_program_resource,
                                              .poll = poll_program_resource,
                                              .renew_deadline = renew_program_deadline,
                                              .stop = stop_program_resource};
    const char *name = c->invocation->program_argv[0];
    const int error = name ? spawn_find_program(name) : 0;

    *p = (struct program){.resource = {.kind = &kind, .self = p}};
    *absent = error ? err_text(-error) : NULL;
    if (error && (!name[0] || error == ENAMETOOLONG)) { /* no file can have this name */
        return fail_cannot_execute(name, error, e);
    }
    if (access(FAMILY_LIST, F_OK) != 0) {
        return ctl_fail(e, -RD_EINVALID,
                        "cannot watch the processes of a program: " FAMILY_LIST
                        ": %s. Mount /proc, and use a kernel with CONFIG_PROC_CHILDREN",
                        err_text(-errno));
    }
    /* Lock the memory, because raftctl has to kill in time if the guardian fails, and so that a
     * guardian finds its code in memory. */
    (void)pin_memory();
    const int code = relay_open(&c->signal_relay, c->invocation->given[OPT_APPLICATION]);
    if (code) {
        (void)ctl_fail(e, -RD_EINVALID, "cannot catch signals: %s", err_text(code));
        e->exit_status = SUPERVISOR_LOST;
    }
    return code ? e->code : 0;
}

/* Makes raftctl's process group the terminal's foreground group again. A program such as a shell
 * gives the terminal to another group, and cannot return it if it is killed. */
static void take_terminal_back(const struct program *p)
{
    pid_t group = p->was_in_foreground ? tcgetpgrp(p->terminal_fd) : -1;

    if (group > 0 && kill(-group, 0) != 0 && errno == ESRCH) {
        (void)tcsetpgrp(p->terminal_fd, getpgrp());
    }
}

void program_reset(struct program *p, struct resource_context *c)
{
    if (c->job.all_processes_gone) {
        job_end(&c->job);
        (void)unsetenv("RAFTD_FENCE"); /* NOLINT(concurrency-mt-unsafe): one thread */
        (void)unsetenv("RAFTD_LEASE"); /* NOLINT(concurrency-mt-unsafe): one thread */
    }
    memset(&c->job, 0, sizeof c->job);
    p->reported_event_bits = 0;
    p->has_printed_child_wait = p->was_interrupted = false;
    p->cgroup_poll = (struct retry){0};
}

void program_close(const struct program *p, struct resource_context *c)
{
    const struct supervisor_outcome *o = &c->supervisor->outcome;

    guard_kill_guardian(&c->queue_guard);
    if (c->job.all_processes_gone) {
        job_end(&c->job);
        take_terminal_back(p);
    }
    (void)close(c->signal_relay.fd);
    if (o->signal) {
        relay_exit_by_signal(o->signal);
    }
    relay_exit_if_interrupted(&c->signal_relay, o->status);
}
