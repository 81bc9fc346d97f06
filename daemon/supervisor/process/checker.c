#include "supervisor/process/checker.h"

#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/human.h"
#include "base/mem.h"
#include "base/mono.h"
#include "client/output.h"
#include "supervisor/process/family.h"
#include "supervisor/process/leftovers.h"
#include "supervisor/process/runner.h"
#include "supervisor/process/subprocess.h"
#include "supervisor/rules/retry.h"

enum {
    SLOW_MS = 2000, /* after this time without a first success, a message is printed */
    REMIND_MS = 600000,
    REPORT_AGAIN_MS_MIN = 1000,
    REPORT_AGAIN_MS_MAX = 300000,
};

struct check_result {
    int status; /* the exit status; -1 if the check did not exit by itself */
    char why[LINE_SIZE + 128];
    struct cause cause;
};

struct checker {
    struct checker_task task;
    char *shell_command; /* the command line for the shell */
    struct check_plan plan;
    int sigchld_fd; /* a signalfd for SIGCHLD */
    bool
        has_raftctl_request; /* raftctl has sent a pid since the last check began: see enum checker_mode */
    uint64_t move_check_started_at; /* as in a report */
    bool has_printed_failure;       /* a line on stderr says that the check does not pass */
    struct check_result
        last_reported_result;    /* the last result that a standby's checker has reported */
    struct retry report_backoff; /* when a different reason may be reported next */
    struct family descendants;
    struct runner shell;
    struct leftovers warned_leftovers;        /* the processes that the last warnings have named */
    uint64_t warn_again_at[LEFTOVER_CLASSES]; /* when to warn of the same process again */
};

/* ---- One check ---- */

static void warn_of_leftovers(struct checker *c, const struct leftovers *found)
{
    static const char *const explanations[LEFTOVER_CLASSES] = {
        [LEFTOVER_KEPT] = "which keeps running",
        [LEFTOVER_GUARDED] = "which raftctl has killed, because no process may outlive this claim. "
                             "Start a service with systemctl",
        [LEFTOVER_SUBSHELL] = "a subshell, which raftctl has killed. If it has to keep running, "
                              "start it with setsid",
        [LEFTOVER_SURPLUS] = "which raftctl has killed, because many with that name still run. "
                             "Let the script wait for its processes"};

    for (int i = 0; i < LEFTOVER_CLASSES; i++) {
        const char *name = found->names[i].text;
        const bool is_new = strcmp(name, c->warned_leftovers.names[i].text) != 0;

        if (name[0] && (is_new || mono_now_ms() >= c->warn_again_at[i])) {
            ctl_warn(c->task.command_name, "%s has started %s, %s",
                     c->task.mode == CHECKER_OF_READINESS ? "--ready" : "the check", name,
                     explanations[i]);
            c->warned_leftovers.names[i] = found->names[i];
            c->warn_again_at[i] = ctl_deadline_in(REMIND_MS);
        }
    }
}

/* Ends a check, and kills or spares the processes that it has left behind. They are classified
 * before runner_finish(), which kills all that are not spared. */
static void finish_check(struct checker *c)
{
    struct runner *shell = &c->shell;
    const struct leftovers found =
        leftovers_classify(&c->descendants, shell->pid, shell->has_ended, c->task.keeps_daemons);
    const bool keeps = found.names[LEFTOVER_KEPT].text[0];
    const int output = keeps ? fcntl(shell->pipes[RUNNER_OUT], F_DUPFD_CLOEXEC, 0) : -1;

    shell->task.keeps_process_group = keeps;
    runner_finish(shell);
    warn_of_leftovers(c, &found);
    if (output >= 0) {
        leftovers_discard_output(&c->descendants, c->task.spawn_settings, output);
        (void)close(output);
    }
}

static void reap(struct checker *c)
{
    struct signalfd_siginfo ignored;

    if (read(c->sigchld_fd, &ignored, sizeof ignored) > 0) {
        leftovers_reap(&c->descendants, c->shell.is_running ? c->shell.pid : 0);
    }
}

/* Sleeps until `until`, an event of the running check, or a message from raftctl. Returns false if
 * raftctl wants no more checks, at least for now. */
static bool wait_for_event(struct checker *c, mono_ms until)
{
    struct pollfd p[] = {{.fd = SUBPROCESS_SOCKET, .events = POLLIN},
                         {.fd = c->sigchld_fd, .events = POLLIN}};
    pid_t program;

    runner_wait(&c->shell, p, sizeof p / sizeof p[0], until);
    reap(c);
    c->has_raftctl_request |= p[0].revents != 0;
    return !p[0].revents || (recv(SUBPROCESS_SOCKET, &program, sizeof program, 0) > 0 && program);
}

static struct cause cause_of_check_failure(const struct runner *shell)
{
    const struct runner_result *end = &shell->result;
    struct cause cause = {.code = CAUSE_CHECK_EXIT, .status_or_timeout = (uint32_t)end->status};

    if (end->has_timed_out) {
        cause = (struct cause){.code = CAUSE_CHECK_TIMEOUT,
                               .status_or_timeout = (uint32_t)shell->task.limit_ms};
    } else if (end->error) {
        cause = (struct cause){.code = CAUSE_CHECK_NOT_RUN};
    } else if (end->signal) {
        cause =
            (struct cause){.code = CAUSE_CHECK_SIGNAL, .status_or_timeout = (uint32_t)end->signal};
    }
    cause_copy_printable_text(cause.last_output_line, sizeof cause.last_output_line,
                              last_line_text(runner_last_line(shell)));
    return cause;
}

/* Runs the check once, and stores its result in `out`. Returns false if raftctl has cancelled the
 * checks meanwhile. */
static bool run_check(struct checker *c, struct check_result *out)
{
    const mono_ms now = mono_now_ms();
    const struct runner_task task = {.argv =
                                         (const char *[]){"/bin/sh", "-c", c->shell_command, NULL},
                                     .blocked_signals = c->task.spawn_settings->signal_mask,
                                     .limit_ms = check_plan_begin_check(&c->plan, now) - now,
                                     .descendants_to_kill = &c->descendants};
    struct buf why = BUF_INIT;
    bool goes_on = true;

    runner_start(&c->shell, &task);
    while (goes_on && !runner_step(&c->shell)) {
        goes_on = wait_for_event(c, UINT64_MAX);
    }
    finish_check(c);
    runner_describe(&c->shell, &why);
    out->status = c->shell.result.status;
    out->cause = cause_of_check_failure(&c->shell);
    (void)snprintf(out->why, sizeof out->why, "%s", buf_str(&why));
    buf_done(&why);
    return goes_on;
}

/* ---- Reports and messages ---- */

static void send_checker_report(const struct checker_report *r)
{
    (void)send(SUBPROCESS_SOCKET, r, sizeof *r, MSG_NOSIGNAL);
}

static bool is_command_unrunnable(const struct check_result *o)
{
    return o->status == SPAWN_NOT_FOUND || o->status == SPAWN_NOT_RUNNABLE;
}

static void report_failure(const struct checker *c, const struct check_result *o)
{
    struct checker_report r = {.result = CHECKER_FAILED,
                               .check_started_at = c->plan.last_check_at,
                               .cause = o->cause,
                               .failing_ms = check_plan_failing_ms(&c->plan, mono_now_ms())};
    char count[48] = "", start[80] = "";

    if (c->plan.failures > 1) {
        (void)snprintf(count, sizeof count, " %" PRIu64 " times in a row", c->plan.failures);
    }
    if (!c->plan.has_passed) {
        (void)snprintf(start, sizeof start, ", and never passed in %s%s",
                       human_duration_text(mono_now_ms() - c->plan.program_started_at).text,
                       is_command_unrunnable(o) ? "" : " (see --check-start)");
    }
    (void)snprintf(r.why, sizeof r.why, "the check %s%s%s: %s",
                   is_command_unrunnable(o) ? "could not be run" : "failed", count, start, o->why);
    send_checker_report(&r);
}

static void print_progress(struct checker *c, enum check_plan_status status,
                           const struct check_result *o)
{
    const struct checker_task *t = &c->task;
    bool is_first = status == CHECK_STILL_STARTING && !c->has_printed_failure;

    if (status == CHECK_SUSPECT && (!t->follows_leader || is_command_unrunnable(o))) {
        ctl_warn(t->command_name, "the check failed (%" PRIu64 " of %" PRIu64 "): %s",
                 c->plan.failures, t->rules.failure_threshold, o->why);
    } else if (is_first && is_command_unrunnable(o)) {
        ctl_warn(t->command_name,
                 "the check cannot be run: %s. Correct --check, or install its program", o->why);
    } else if (is_first && mono_now_ms() >= c->plan.program_started_at + SLOW_MS) {
        ctl_note(t->ctl, "raftctl: %s: waiting up to %s until the check passes: %s",
                 t->command_name, human_duration_text(t->rules.start_period_ms).text, o->why);
    } else if (status == CHECK_GOOD && c->has_printed_failure) {
        ctl_note(t->ctl, "raftctl: %s: the check passes", t->command_name);
    } else {
        return;
    }
    c->has_printed_failure = status != CHECK_GOOD;
}

/* ---- The process ---- */

static bool is_move_check_requested(const struct checker *c)
{
    return c->has_raftctl_request && c->task.mode != CHECKER_OF_HOLDER;
}

static bool wait_for_next_check(struct checker *c)
{
    uint64_t at = check_plan_next_at(&c->plan);
    bool goes_on;

    do {
        goes_on = wait_for_event(c, is_move_check_requested(c) ? 0 : at);
    } while (goes_on && !is_move_check_requested(c) && mono_now_ms() < at);
    return goes_on;
}

static void report_result(const struct checker *c, const struct check_result *o, bool is_first)
{
    struct checker_report r = {.result = o->status ? CHECKER_NOT_PASSED : CHECKER_PASSED,
                               .check_started_at = c->plan.last_check_at,
                               .is_first = is_first,
                               .cause = o->cause,
                               .move_check_started_at = c->move_check_started_at};

    (void)snprintf(r.why, sizeof r.why, "%s fails: %s",
                   c->task.mode == CHECKER_OF_READINESS ? "--ready" : "the check", o->why);
    send_checker_report(&r);
}

/* Lets the checks continue after the holder has failed, because it may keep its lock. There is no
 * new start period. */
static void continue_after_failure(struct checker *c)
{
    c->plan.has_passed = false;
    c->plan.rules.start_period_ms = 0;
    c->has_printed_failure = true;
}

/* Runs a holder's checks until they fail or raftctl cancels them. A restart of the program gets a
 * new start period only if the check has passed since the previous start. */
static void run_holder_checks(struct checker *c)
{
    struct check_result o;

    while (wait_for_next_check(c) && run_check(c, &o)) {
        if (c->has_raftctl_request && c->plan.has_passed) {
            check_plan_init(&c->plan, &c->task.rules, mono_now_ms());
        }
        c->has_raftctl_request = false;
        const bool had_passed = c->plan.has_passed;
        const enum check_plan_status status = check_plan_record_result(&c->plan, o.status == 0);

        if (status == CHECK_FAILED && c->plan.failures == c->plan.rules.failure_threshold) {
            report_failure(c, &o);
            if (!c->task.keeps_daemons) {
                return;
            }
            continue_after_failure(c);
        } else if (!had_passed) {
            report_result(c, &o, false);
        }
        print_progress(c, status, &o);
    }
}

/* Runs a standby's check once, with RAFTD_PLANNED_MOVE set if a planned move waits for it. Returns
 * false if raftctl has cancelled the checks. */
static bool run_standby_check(struct checker *c, struct check_result *out)
{
    static const char name[] = "RAFTD_PLANNED_MOVE";

    /* NOLINTNEXTLINE(concurrency-mt-unsafe): one thread */
    (void)(c->has_raftctl_request ? setenv(name, "1", 1) : unsetenv(name));
    c->move_check_started_at = c->has_raftctl_request ? mono_now_ms() : c->move_check_started_at;
    c->has_raftctl_request = false;
    return run_check(c, out);
}

/* Returns true if --ready now fails for a different reason, which should be reported. Each report
 * costs a write and a line in the log, so reports back off for a script that prints a new text each
 * time. */
static bool has_new_reason(struct checker *c, const struct check_result *o)
{
    const mono_ms now = mono_now_ms();

    if (c->task.mode != CHECKER_OF_READINESS || !o->status || !c->last_reported_result.status) {
        c->report_backoff = (struct retry){0};
        return false;
    }
    if (now < c->report_backoff.at || strcmp(o->why, c->last_reported_result.why) == 0) {
        return false;
    }
    (void)retry_later(&c->report_backoff, now, REPORT_AGAIN_MS_MIN, REPORT_AGAIN_MS_MAX);
    return true;
}

/* Runs a standby's checks until raftctl cancels them, and reports changes. A failed check is soon
 * repeated, as during a start, because it may fail only because the lock is moving. */
static void run_standby_checks(struct checker *c)
{
    struct check_result o;

    c->task.rules.start_period_ms = c->task.mode == CHECKER_OF_STANDBY ? UINT64_MAX : 0;
    for (uint64_t runs = 0; !runs || wait_for_next_check(c); runs++) {
        const bool is_for_move = c->has_raftctl_request;

        if (!run_standby_check(c, &o)) {
            return;
        }
        if (has_new_reason(c, &o) || runs < 2 || is_for_move ||
            c->plan.has_passed != (o.status == 0)) {
            report_result(c, &o, runs == 0);
            c->last_reported_result = o;
            check_plan_init(&c->plan, &c->task.rules, c->plan.last_check_at);
            c->plan.has_passed = o.status == 0;
        }
    }
}

static void clear_inherited_progress(struct checker *c)
{
    c->task.start_period_began_at = 0;
    c->task.has_passed = false;
}

static void await_message(struct checker *c)
{
    struct pollfd p[] = {{.fd = SUBPROCESS_SOCKET, .events = POLLIN},
                         {.fd = c->sigchld_fd, .events = POLLIN}};

    while (poll(p, sizeof p / sizeof p[0], -1) > 0 && !p[0].revents) {
        reap(c);
    }
}

static bool await_program_pid(struct checker *c)
{
    char text[16];
    pid_t pid = 0;

    while (!pid) {
        await_message(c);
        if (recv(SUBPROCESS_SOCKET, &pid, sizeof pid, 0) != (ssize_t)sizeof pid) {
            return false;
        }
        if (!pid) {
            clear_inherited_progress(c);
        }
    }
    (void)snprintf(text, sizeof text, "%d", pid);
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): one thread */
    return setenv("RAFTD_COMMAND_PID", text, 1) == 0;
}

/* Returns the command line that the shell gets for the script. A script with pgrep or pkill is
 * passed in an environment variable, because `pgrep -f NAME` would otherwise match the shell
 * itself. */
static const char *line_for_shell(const char *script)
{
    const bool searches = strstr(script, "pgrep") || strstr(script, "pkill");

    /* NOLINTNEXTLINE(concurrency-mt-unsafe): one thread */
    return searches && setenv("RAFTD_SCRIPT", script, 1) == 0 ? "eval \"$RAFTD_SCRIPT\"" : script;
}

void checker_run(void *task)
{
    static struct checker c; /* too large for the stack */
    sigset_t child;

    c.task = *(const struct checker_task *)task;
    c.shell_command = mem_strdup(line_for_shell(c.task.script));
    spawn_set_title(c.task.spawn_settings, "exec-check");
    (void)sigemptyset(&child);
    (void)sigaddset(&child, SIGCHLD);
    c.sigchld_fd = signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK);
    if (c.sigchld_fd < 0 || family_open(&c.descendants) != 0) {
        return;
    }
    if (c.task.mode != CHECKER_OF_HOLDER) {
        check_plan_init(&c.plan, &c.task.rules, mono_now_ms());
        run_standby_checks(&c);
        return;
    }
    while (await_program_pid(&c)) {
        check_plan_init(&c.plan, &c.task.rules, mono_now_ms());
        c.plan.program_started_at =
            c.task.start_period_began_at ? c.task.start_period_began_at : c.plan.program_started_at;
        c.plan.has_passed = c.task.has_passed;
        run_holder_checks(&c);
        clear_inherited_progress(&c);
    }
}
