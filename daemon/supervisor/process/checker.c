#include "supervisor/process/checker.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/human.h"
#include "base/mem.h"
#include "base/mono.h"
#include "client/output.h"
#include "supervisor/process/aide.h"
#include "supervisor/process/family.h"
#include "supervisor/process/last_line.h"
#include "supervisor/process/leftovers.h"

enum {
    SWEEPS_MAX = 50, /* 1 ms apart. A process may be stuck in the kernel, or be another user's */
    SLOW_MS = 2000,  /* after this time without a first success, a note says so */
    REMIND_MS = 600000,
};

struct outcome {
    int status; /* as a shell gives it; -1: it did not end by itself */
    char why[LINE_SIZE + 128];
};

struct checker {
    struct checker_task task;
    struct spawn shell;
    struct check_plan plan;
    int children;  /* a signalfd for SIGCHLD */
    bool restarts; /* raftctl has said so since the last check began */
    bool told;     /* a line on stderr says that the check does not pass */
    struct family family;
    pid_t running;                      /* the shell; 0: none */
    struct leftovers named;             /* by the last lines on stderr */
    uint64_t remind_at[LEFTOVER_FATES]; /* when to name the same one again */
};

/* ---- One check ---- */

static void sweep(struct checker *c)
{
    for (int i = 0; i < SWEEPS_MAX && family_reap(&c->family, 0) > 0; i++) {
        family_signal(&c->family, SIGKILL, 0);
        (void)poll(NULL, 0, 1);
    }
}

/* A line is left out if stderr would block, because the checks must continue. */
static bool can_tell(void)
{
    return poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, 0) == 1;
}

static void tell_of_leftovers(struct checker *c, const struct leftovers *found)
{
    static const char *const fates[LEFTOVER_FATES] = {
        [LEFTOVER_KEPT] = "which keeps running",
        [LEFTOVER_GUARDED] = "which raftctl has killed, because no process may outlive this claim. "
                             "Start a service with systemctl",
        [LEFTOVER_SUBSHELL] = "a subshell, which raftctl has killed. If it has to keep running, "
                              "start it with setsid",
        [LEFTOVER_SURPLUS] = "which raftctl has killed, because many with that name still run. "
                             "Let the script wait for its processes"};

    for (int i = 0; i < LEFTOVER_FATES; i++) {
        const char *name = found->names[i].text;
        const bool is_new = strcmp(name, c->named.names[i].text) != 0;

        if (name[0] && (is_new || mono_now_ms() >= c->remind_at[i]) && can_tell()) {
            ctl_warn(c->task.name, "%s has started %s, %s",
                     c->task.mode == CHECKER_OF_READINESS ? "--ready" : "the check", name,
                     fates[i]);
            c->named.names[i] = found->names[i];
            c->remind_at[i] = ctl_deadline(REMIND_MS);
        }
    }
}

/* True: some keep running. */
static bool end_processes(struct checker *c, bool has_ended)
{
    const struct leftovers found =
        leftovers_sort(&c->family, c->running, has_ended, c->task.keeps_daemons);
    const bool keeps = found.names[LEFTOVER_KEPT].text[0];

    if (!keeps || !has_ended) {
        (void)kill(-c->running, SIGKILL);
    }
    sweep(c);
    c->running = 0;
    tell_of_leftovers(c, &found);
    return keeps;
}

static void reap(struct checker *c)
{
    struct signalfd_siginfo ignored;

    if (read(c->children, &ignored, sizeof ignored) > 0) {
        leftovers_reap(&c->family, c->running);
    }
}

/* False: raftctl needs no more checks, or none for now. A pipe that has ended is closed. */
static bool doze(struct checker *c, int *output, struct last_line *line, uint64_t until)
{
    uint64_t now = mono_now_ms();
    struct pollfd p[] = {{.fd = AIDE_SOCKET, .events = POLLIN},
                         {.fd = c->children, .events = POLLIN},
                         {.fd = output ? *output : -1, .events = POLLIN}};
    pid_t program;

    (void)poll(p, sizeof p / sizeof p[0], until > now ? (int)(until - now) : 0);
    reap(c);
    if (output && p[2].revents && !last_line_read(*output, line)) {
        (void)close(*output);
        *output = -1;
    }
    c->restarts |= p[0].revents != 0;
    return !p[0].revents || (recv(AIDE_SOCKET, &program, sizeof program, 0) > 0 && program);
}

/* The shell's pid, or -errno. */
static pid_t start_shell(const struct checker *c, int *output)
{
    pid_t self = getpid();
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) != 0) {
        return -errno;
    }
    pid_t pid = fork();
    if (pid == 0) {
        (void)setpgid(0, 0);
        (void)dup2(ends[1], STDOUT_FILENO);
        (void)dup2(ends[1], STDERR_FILENO);
        _exit(spawn_status(spawn_exec(&c->shell, self, UINT64_MAX)));
    }
    pid = pid < 0 ? -errno : pid;
    (void)close(ends[1]);
    (void)fcntl(ends[0], F_SETFL, O_NONBLOCK);
    *output = ends[0];
    return pid;
}

/* It is not reaped, so the id of its group stays valid. */
static bool has_ended(pid_t pid, siginfo_t *end)
{
    return waitid(P_PID, (id_t)pid, end, WEXITED | WNOHANG | WNOWAIT) == 0 && end->si_pid;
}

static void describe(const struct checker *c, const siginfo_t *end, struct outcome *out)
{
    out->status = end->si_pid && end->si_code == CLD_EXITED ? end->si_status : -1;
    if (!end->si_pid) {
        (void)snprintf(out->why, sizeof out->why, "it did not end within %s",
                       human_duration_text(c->task.rules.timeout_ms).text);
    } else {
        (void)snprintf(out->why, sizeof out->why, "%s %d",
                       out->status < 0 ? "it was killed by signal" : "exit status", end->si_status);
    }
}

/* Returns as doze(). */
static bool run_check(struct checker *c, struct outcome *out)
{
    uint64_t limit = check_plan_run(&c->plan, mono_now_ms());
    struct last_line line = {.is_complete = true};
    siginfo_t end = {0};
    bool goes_on = true;
    int output = -1;
    pid_t pid = start_shell(c, &output);

    if (pid < 0) {
        out->status = -1;
        (void)snprintf(out->why, sizeof out->why, "it cannot be started: %s", err_text(pid));
    } else {
        c->running = pid;
        while (goes_on && !has_ended(pid, &end) && mono_now_ms() < limit) {
            goes_on = doze(c, &output, &line, limit);
        }
        const bool some_run = end_processes(c, end.si_pid != 0);
        (void)last_line_read(output, &line);
        if (some_run && output >= 0) {
            leftovers_drain(&c->family, c->task.how, output);
        }
        describe(c, &end, out);
        last_line_append(&line, out->why, sizeof out->why);
    }
    (void)close(output);
    return goes_on;
}

/* ---- What it says ---- */

static void report(const struct checker_report *r)
{
    (void)send(AIDE_SOCKET, r, sizeof *r, MSG_NOSIGNAL);
}

static bool cannot_run(const struct outcome *o)
{
    return o->status == SPAWN_NOT_FOUND || o->status == SPAWN_NOT_RUNNABLE;
}

static void fail(const struct checker *c, const struct outcome *o)
{
    struct checker_report r = {.news = CHECKER_FAILED, .began = c->plan.last_at};
    char count[48] = "", start[80] = "";

    if (c->plan.failures > 1) {
        (void)snprintf(count, sizeof count, " %" PRIu64 " times in a row", c->plan.failures);
    }
    if (!c->plan.has_passed) {
        (void)snprintf(start, sizeof start, ", and never passed in %s%s",
                       human_duration_text(mono_now_ms() - c->plan.began).text,
                       cannot_run(o) ? "" : " (see --check-start)");
    }
    (void)snprintf(r.why, sizeof r.why, "the check %s%s%s: %s",
                   cannot_run(o) ? "could not be run" : "failed", count, start, o->why);
    report(&r);
}

static void tell(struct checker *c, enum check_verdict verdict, const struct outcome *o)
{
    const struct checker_task *t = &c->task;
    bool is_first = verdict == CHECK_EXCUSED && !c->told;

    if (!can_tell()) {
        return;
    }
    if (verdict == CHECK_SUSPECT) {
        ctl_warn(t->name, "the check failed (%" PRIu64 " of %" PRIu64 "): %s", c->plan.failures,
                 t->rules.failures, o->why);
    } else if (is_first && cannot_run(o)) {
        ctl_warn(t->name, "the check cannot be run: %s. Correct --check, or install its program",
                 o->why);
    } else if (is_first && mono_now_ms() >= c->plan.began + SLOW_MS) {
        ctl_note(t->ctl, "raftctl: %s: waiting up to %s until the check passes: %s", t->name,
                 human_duration_text(t->rules.start_ms).text, o->why);
    } else if (verdict == CHECK_GOOD && c->told) {
        ctl_note(t->ctl, "raftctl: %s: the check passes", t->name);
    } else {
        return;
    }
    c->told = verdict != CHECK_GOOD;
}

/* ---- The process ---- */

static bool wait_for_next(struct checker *c)
{
    uint64_t at = check_plan_next_at(&c->plan);
    bool goes_on;

    do {
        goes_on = doze(c, NULL, NULL, at);
    } while (goes_on && mono_now_ms() < at);
    return goes_on;
}

static void report_result(const struct checker *c, const struct outcome *o, bool is_first)
{
    struct checker_report r = {.news = o->status ? CHECKER_AILS : CHECKER_PASSED,
                               .began = c->plan.last_at,
                               .is_first = is_first};

    (void)snprintf(r.why, sizeof r.why, "%s fails: %s",
                   c->task.mode == CHECKER_OF_READINESS ? "--ready" : "the check", o->why);
    report(&r);
}

/* A restart gets a new start period only if the check has passed since the last one. */
static void check_holder(struct checker *c)
{
    struct outcome o;

    while (wait_for_next(c) && run_check(c, &o)) {
        if (c->restarts && c->plan.has_passed) {
            check_plan_init(&c->plan, &c->task.rules, mono_now_ms());
        }
        c->restarts = false;
        const bool had_passed = c->plan.has_passed;
        const enum check_verdict verdict = check_plan_judge(&c->plan, o.status == 0);

        if (verdict == CHECK_FAILED) {
            fail(c, &o);
            return;
        }
        if (!had_passed) {
            report_result(c, &o, false);
        }
        tell(c, verdict, &o);
    }
}

/* A check may fail only because the lock is moving. So it is soon repeated, as during a start. */
static void check_standby(struct checker *c)
{
    struct outcome o;

    c->task.rules.start_ms = c->task.mode == CHECKER_OF_STANDBY ? UINT64_MAX : 0;
    for (uint64_t runs = 0; (!runs || wait_for_next(c)) && run_check(c, &o); runs++) {
        if (runs < 2 || c->plan.has_passed != (o.status == 0)) {
            report_result(c, &o, runs == 0);
            check_plan_init(&c->plan, &c->task.rules, c->plan.last_at);
            c->plan.has_passed = o.status == 0;
        }
    }
}

static void forget_plan(struct checker *c)
{
    c->task.began = 0;
    c->task.has_passed = false;
}

static void await_message(struct checker *c)
{
    struct pollfd p[] = {{.fd = AIDE_SOCKET, .events = POLLIN},
                         {.fd = c->children, .events = POLLIN}};

    while (poll(p, sizeof p / sizeof p[0], -1) > 0 && !p[0].revents) {
        reap(c);
    }
}

static bool await_program(struct checker *c)
{
    char text[16];
    pid_t pid = 0;

    while (!pid) {
        await_message(c);
        if (recv(AIDE_SOCKET, &pid, sizeof pid, 0) != (ssize_t)sizeof pid) {
            return false;
        }
        if (!pid) {
            forget_plan(c);
        }
    }
    (void)snprintf(text, sizeof text, "%d", pid);
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): one thread */
    return setenv("RAFTD_COMMAND_PID", text, 1) == 0;
}

/* `pgrep -f NAME` would find the shell that has this line as an argument. */
static const char *line_for_shell(const char *script)
{
    const bool searches = strstr(script, "pgrep") || strstr(script, "pkill");

    /* NOLINTNEXTLINE(concurrency-mt-unsafe): one thread */
    return searches && setenv("RAFTD_SCRIPT", script, 1) == 0 ? "eval \"$RAFTD_SCRIPT\"" : script;
}

void checker_run(void *task)
{
    static struct checker c; /* large */
    static char shell[] = "/bin/sh", option[] = "-c";
    sigset_t child;

    c.task = *(const struct checker_task *)task;
    char *argv[] = {shell, option, mem_strdup(line_for_shell(c.task.script)), NULL};
    c.shell = (struct spawn){.argv = argv, .mask = c.task.how->mask};
    spawn_rename(c.task.how, "exec-check");
    (void)sigemptyset(&child);
    (void)sigaddset(&child, SIGCHLD);
    c.children = signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK);
    if (c.children < 0 || family_open(&c.family) != 0) {
        return;
    }
    if (c.task.mode != CHECKER_OF_HOLDER) {
        check_plan_init(&c.plan, &c.task.rules, mono_now_ms());
        check_standby(&c);
        return;
    }
    while (await_program(&c)) {
        check_plan_init(&c.plan, &c.task.rules, mono_now_ms());
        c.plan.began = c.task.began ? c.task.began : c.plan.began;
        c.plan.has_passed = c.task.has_passed;
        check_holder(&c);
        forget_plan(&c);
    }
}
