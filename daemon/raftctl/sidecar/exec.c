#include "raftctl/sidecar/exec.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/human.h"
#include "base/mono.h"
#include "raftctl/client/client.h"
#include "raftctl/client/ctl.h"
#include "raftctl/client/error.h"
#include "raftctl/client/holders.h"
#include "raftctl/client/output.h"
#include "raftctl/process/job.h"
#include "raftctl/process/relay.h"
#include "raftctl/sidecar/addon.h"
#include "raftctl/sidecar/check.h"
#include "raftctl/sidecar/holder.h"

enum {
    GRACE_MS_DEFAULT = 2000,
    RETRY_MS_MIN = 50,
    POLL_MS_MAX = 60000,
    LOOK_MS_MIN = 10, /* between two looks at the control groups of the program */
    LOOK_MS_MAX = 2000,
    FITNESS_MS = 250, /* between two calls of `why_unfit` */
    PREPARE_MS = 250, /* for an add-on that needs its linger time of the lease to begin */
    SLOW_MS = 2000,   /* after this time without an answer, a note says so */
};

static const char why_asked[] = "its holder was asked to step down";

struct exec {
    struct ctl *ctl;
    const struct invocation *inv;
    const char *name; /* of the command */
    /* Copies, because the keeper and the guardian overwrite their command lines. */
    char program[PATH_MAX], socket[PATH_MAX];
    struct holder holder;
    struct addon *addons;
    struct addon *unprepared; /* the first one whose `won` has not succeeded; NULL: none */
    struct relay relay;
    struct job job;
    struct guard stand_in; /* the guardian while the program has to wait */
    uint64_t stands_for;   /* the holder's lock.entered at its start */
    int terminal;          /* the controlling one; -1: none */
    bool was_in_foreground;

    uint64_t began, give_up_at; /* of the wait */
    bool tries_once;
    const char *unfit; /* why raftctl stays out of the line; NULL: it does not */
    uint64_t retry_at, retry_ms;
    bool told_missing; /* a note says that raftd is missing; reset when it answers */
    bool told_waiting; /* a note says that the program has to wait */
    bool told;         /* one of these notes was printed */
    int absent; /* errno: why the program cannot be run now; 0: it can, or a warning was printed */
    char missing[CTL_MESSAGE_SIZE]; /* why raftd does not answer; "": it does */

    uint64_t look_at, look_ms;
    bool is_lost;        /* nothing is renewed any more */
    uint64_t stopped_at; /* 0: the program may run */
    const char *fate;    /* of the lock or leadership, as part of a sentence */
    struct ctl_error why_stopped;
};

/* Wait until a descriptor is readable, or until `until`. */
static void doze(const struct exec *x, int job_fd, uint64_t until)
{
    uint64_t now = mono_now_ms();
    uint64_t left = until > now ? until - now : 0;
    struct pollfd p[3 + ADDONS_MAX] = {{.fd = x->relay.fd, .events = POLLIN},
                                       {.fd = client_fd(x->ctl->client), .events = POLLIN},
                                       {.fd = job_fd, .events = POLLIN}};
    nfds_t count = 3;

    for (const struct addon *a = x->addons; a != x->unprepared; a = a->next) {
        p[count++] = (struct pollfd){.fd = a->fd, .events = POLLIN};
    }
    (void)poll(p, count, left < POLL_MS_MAX ? (int)left : POLL_MS_MAX);
}

/* ---- Talking to raftd ---- */

/* Connects if that is due, takes replies, and asks. After an error the connection is closed. */
static int converse(struct exec *x, enum deadline_verdict *verdict, struct ctl_error *e)
{
    *verdict = DEADLINE_NONE;
    if (!x->ctl->client && mono_now_ms() < x->retry_at) {
        return 0;
    }
    int code = x->ctl->client ? 0 : holder_open(&x->holder, e);
    code = code ? code : holder_turn(&x->holder, verdict, e);
    if (code) {
        client_close(&x->ctl->client);
        x->retry_ms = mono_earlier(2 * x->retry_ms, x->holder.kind->retry_ms_max);
        x->retry_at = ctl_deadline(x->retry_ms);
        (void)snprintf(x->missing, sizeof x->missing, "%s", e->message);
    } else if (x->holder.where[0]) {
        x->missing[0] = 0;
        x->told_missing = false;
        x->retry_ms = RETRY_MS_MIN;
    }
    return code;
}

static uint64_t converse_due(const struct exec *x)
{
    return x->ctl->client ? deadline_due(&x->holder.deadline) : x->retry_at;
}

/* ---- Until the program may start ---- */

/* In a guardian. The one that was started before the lock was acquired has no fence. */
static void orphaned(void *exec)
{
    struct exec *x = exec;

    for (struct addon *a = x->addons; a && x->holder.deadline.fence; a = a->next) {
        if (a->kind->orphaned) {
            a->kind->orphaned(a);
        }
    }
    x->holder.kind->orphaned(&x->holder);
}

/* Without a program. The arguments of raftctl are one after the other in memory. */
static struct spawn spawn_of(struct exec *x)
{
    char *const *last = x->inv->rest - 1;

    while (last[1]) {
        last++;
    }
    return (struct spawn){.mask = x->relay.mask,
                          .title = program_invocation_name,
                          .title_size = (size_t)(*last + strlen(*last) - program_invocation_name),
                          .orphaned = x->holder.kind->orphaned ? orphaned : NULL,
                          .arg = x};
}

/* A dead contestant would block the line when its turn comes. So each place in the line has a
 * guardian. If it cannot be started, the TTL applies. */
static void guard_place(struct exec *x)
{
    if (x->stands_for != x->holder.lock.entered) {
        const struct spawn nothing = spawn_of(x);

        guard_end(&x->stand_in);
        x->stands_for = x->holder.lock.entered;
        if (x->stands_for) {
            (void)guard_start(&nothing, &(struct guard_times){0}, 0, &x->stand_in);
        }
    }
}

static bool has_to_wait(const struct exec *x)
{
    return x->holder.has_to_wait && x->holder.where[0] && !x->holder.deadline.open;
}

static const char *why_waiting(const struct exec *x)
{
    const char *last = x->missing[0] ? x->missing : x->holder.where;

    if (x->unfit) {
        return x->unfit;
    }
    return last[0] ? last : x->holder.kind->silence;
}

/* Returns when to look again. */
static uint64_t look_at_fitness(struct exec *x)
{
    uint64_t due = UINT64_MAX;
    const char *why = NULL;

    for (struct addon *a = x->addons; a && !why; a = a->next) {
        if (a->kind->why_unfit) {
            why = a->kind->why_unfit(a);
            due = ctl_deadline(FITNESS_MS);
        }
    }
    if (why && !x->unfit) {
        ctl_note(x->ctl, "raftctl: %s: waiting outside the line: %s", x->name, why);
        lock_leave(&x->holder);
        x->missing[0] = 0;
        x->told_waiting = false;
        x->told = true;
    }
    x->unfit = why;
    x->retry_at = why ? due : x->retry_at;
    return due;
}

/* Warns about a missing program when the wait begins, and not only when it ends. The program may
 * still be installed until then. */
static void tell_waiting(struct exec *x)
{
    const char *holds = x->holder.kind->holds;

    if (has_to_wait(x) && !x->missing[0] && !x->told_waiting) {
        ctl_note(x->ctl, "raftctl: %s: waiting until %s: %s", x->name, holds, why_waiting(x));
        x->told_waiting = x->told = true;
    } else if (x->missing[0] ? !x->told_missing : !x->told && mono_now_ms() >= x->began + SLOW_MS) {
        ctl_note(x->ctl, "raftctl: %s: waiting for raftd: %s", x->name, why_waiting(x));
        x->told_missing = x->missing[0] != 0;
        x->told = true;
    }
    if (x->absent && x->told) {
        ctl_warn(x->name, "%s cannot be run now: %s. Install it before %s", x->program,
                 err_text(-x->absent), holds);
        x->absent = 0;
    }
}

/* Scripts take 124 for "it runs on another host", so only raftd's answer justifies that status. */
static int waited_enough(const struct exec *x, struct ctl_error *e)
{
    (void)ctl_fail(e, -RD_ETIMEOUT, "%s after %s: %s", x->holder.kind->lacks,
                   human_duration_text(mono_now_ms() - x->began).text, why_waiting(x));
    e->status = x->holder.is_taken ? EXEC_WAITED : EXEC_FAILED;
    e->leader = x->missing[0] ? 0 : x->holder.leader;
    return e->code;
}

static void end_if_signalled(struct exec *x)
{
    int number = relay_next(&x->relay);

    if (number) {
        holder_release(&x->holder);
        guard_end(&x->stand_in);
        relay_end_by(number);
    }
}

static int wait_to_start(struct exec *x, struct ctl_error *e)
{
    for (;;) {
        enum deadline_verdict verdict = DEADLINE_NONE;
        uint64_t look_at = look_at_fitness(x);
        int code = x->unfit ? 0 : converse(x, &verdict, e);
        if (verdict == DEADLINE_BEGINS && (code == 0 || x->holder.kind->outlasts_connection)) {
            return 0;
        }
        if (code && !holder_may_pass(code)) {
            return code;
        }
        if (x->tries_once && (x->unfit || (has_to_wait(x) && x->holder.is_taken))) {
            return waited_enough(x, e);
        }
        guard_place(x);
        tell_waiting(x);
        if (mono_now_ms() >= x->give_up_at) {
            return waited_enough(x, e);
        }
        uint64_t due = mono_earlier(converse_due(x), x->told ? UINT64_MAX : x->began + SLOW_MS);
        doze(x, -1, mono_earlier(mono_earlier(due, look_at), x->give_up_at));
        end_if_signalled(x);
    }
}

/* Renews the lease until `until`, or until something happens. */
static int keep_until(struct exec *x, uint64_t until, struct ctl_error *e)
{
    const struct deadline *d = &x->holder.deadline;
    enum deadline_verdict verdict;

    doze(x, -1, mono_earlier(mono_earlier(until, converse_due(x)), deadline_term_at(d)));
    end_if_signalled(x);
    int code = converse(x, &verdict, e);
    if (code && !holder_may_pass(code)) {
        return code;
    }
    if (!d->lost && mono_now_ms() < deadline_term_at(d)) {
        return 0;
    }
    (void)ctl_fail(e, x->holder.kind->lost_code,
                   "%s with fence %" PRIu64 " is lost: %s. %s was not started",
                   x->holder.kind->what, d->fence,
                   d->lost ? x->holder.where : "its lease was not renewed in time", x->program);
    e->status = EXEC_LOST;
    return e->code;
}

/* This uses time of the lease, so `won` may have to wait for a renewal. */
static int vet(struct exec *x, struct ctl_error *e)
{
    const struct deadline *d = &x->holder.deadline;
    int code = 0;

    for (struct addon *a = x->addons; a && code == 0; a = a->next) {
        while (code == 0 && a->kind->vet && (code = a->kind->vet(a, &x->holder, e)) == ADDON_WAIT) {
            code = keep_until(x, a->due, e);
        }
    }
    while (code == 0 && d->least_ms && ctl_deadline(d->least_ms - PREPARE_MS / 2) > d->ends_at) {
        code = keep_until(x, UINT64_MAX, e);
    }
    return code;
}

/* ---- While it runs ---- */

static int set_text(const char *name, const char *text)
{
    return setenv(name, text, 1); /* NOLINT(concurrency-mt-unsafe): one thread */
}

static int set_number(const char *name, uint64_t value)
{
    char text[24];

    (void)snprintf(text, sizeof text, "%" PRIu64, value);
    return set_text(name, text);
}

static bool set_environment(const struct holder *h)
{
    char lease[24];

    (void)snprintf(lease, sizeof lease, "%" PRIx64, h->lock.lease);
    if (!h->lock.name) {              /* exec within lock: the fence is a term again */
        (void)unsetenv("RAFTD_LOCK"); /* NOLINT(concurrency-mt-unsafe): one thread */
    } else if (set_text("RAFTD_LOCK", h->inv->args[0]) || set_text("RAFTD_LEASE", lease) ||
               !lock_pass_down(h)) {
        return false;
    }
    return !set_number("RAFTD_FENCE", h->deadline.fence) && !set_number("RAFTD_TERM", h->term) &&
           !set_number("RAFTD_NODE_ID", h->node) && !set_text("RAFTD_CLUSTER_ID", h->cluster_id);
}

/* The guardian of the place in the line is replaced by one that cleans up after the add-ons. */
static int prepare(struct exec *x, struct ctl_error *e)
{
    const struct spawn how = spawn_of(x);

    if (!set_environment(&x->holder)) {
        return ctl_fail(e, -RD_EINVALID, "cannot set the environment of %s: %s", x->program,
                        err_text(-errno));
    }
    if (x->addons) {
        x->stands_for = 0;
        guard_place(x);
    }
    for (struct addon *a = x->addons; a; a = x->unprepared = a->next) {
        int code = a->kind->won ? a->kind->won(a, &x->holder, &how, e) : 0;
        if (code) {
            return code;
        }
    }
    return 0;
}

static int start(struct exec *x, struct ctl_error *e)
{
    const struct holder *h = &x->holder;
    struct spawn command = spawn_of(x);

    guard_end(&x->stand_in); /* it would not wait for the end of the program */
    command.argv = x->inv->rest;
    x->absent = command.argv[0] ? spawn_look(command.argv[0]) : 0;
    x->terminal = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    x->was_in_foreground = tcgetpgrp(x->terminal) == getpgrp();
    command.terminal = x->terminal >= 0;
    relay_widen(&x->relay);
    if (x->told) {
        ctl_note(x->ctl, "raftctl: %s: %s with fence %" PRIu64 "%s%s", x->name, h->kind->holds,
                 h->deadline.fence, command.argv[0] ? ": running " : "",
                 command.argv[0] ? x->program : "");
    }
    int code = command.terminal ? relay_split(&x->relay, client_fd(x->ctl->client)) : 0;
    code = code ? code : job_start(&x->job, &command, &h->deadline);
    if (code) {
        return ctl_fail(e, -RD_EINVALID, "cannot start the guardian of %s: %s", x->program,
                        err_text(code));
    }
    if (command.terminal) {
        spawn_rename(&command, "exec-keeper");
    }
    return 0;
}

/* The renewals continue, so the program has its whole grace. The first reason counts. */
static void stop(struct exec *x, const char *fate, const char *why, int status)
{
    if (x->stopped_at) {
        return;
    }
    x->stopped_at = mono_now_ms();
    x->fate = fate;
    (void)ctl_fail(&x->why_stopped, x->holder.kind->lost_code, "%s", why);
    x->why_stopped.status = status;
    job_stop(&x->job, &x->holder.deadline, x->stopped_at);
}

static void lose(struct exec *x, const char *why)
{
    x->is_lost = true;
    deadline_lose(&x->holder.deadline);
    stop(x, "is lost", why, EXEC_LOST);
}

static void lose_silently(struct exec *x)
{
    uint64_t unanswered_ms = deadline_unanswered_ms(&x->holder.deadline, mono_now_ms());
    char why[CTL_MESSAGE_SIZE] = "its lease was not renewed in time";

    if (!x->ctl->client) {
        (void)snprintf(why, sizeof why, "%s", x->missing);
    } else if (unanswered_ms) {
        (void)snprintf(why, sizeof why, "raftd has not answered for %s%s",
                       human_duration_text(unanswered_ms).text,
                       x->holder.lock.name ? ", so it has no quorum or hangs" : "");
    }
    lose(x, why);
}

/* The guardian ends the program in time if raftd stays away. */
static void talk(struct exec *x)
{
    uint64_t ends_at = x->holder.deadline.ends_at;
    enum deadline_verdict verdict;
    struct ctl_error e;

    if (x->is_lost && !x->ctl->client) {
        x->retry_at = UINT64_MAX;
        return;
    }
    int code = converse(x, &verdict, &e);
    if (code && !(x->holder.kind->outlasts_connection && holder_may_pass(code))) {
        lose(x, e.message);
    } else if (verdict == DEADLINE_LOST) {
        if (x->holder.deadline.ends_at < ends_at && !x->is_lost) {
            job_renew(&x->job, &x->holder.deadline);
        }
        lose(x, x->holder.where);
    } else if (verdict == DEADLINE_GOES_ON) {
        job_renew(&x->job, &x->holder.deadline);
    }
    if (x->holder.lock.is_asked) {
        stop(x, "is moved on request", why_asked, EXEC_LOST);
    }
}

static void pass_signals(struct exec *x)
{
    int number;

    while ((number = relay_next(&x->relay)) != 0) {
        job_signal(&x->job, number, x->terminal >= 0 && relay_take(number));
    }
}

/* A program such as a shell gives the terminal to another group, and cannot return it if it is
 * killed. */
static void take_terminal_back(const struct exec *x)
{
    pid_t group = x->was_in_foreground ? tcgetpgrp(x->terminal) : -1;

    if (group > 0 && kill(-group, 0) != 0 && errno == ESRCH) {
        (void)tcsetpgrp(x->terminal, getpgrp());
    }
}

/* raftd takes an empty control group for the end of the program. That is wrong if a process has left
 * the group, as with su or systemd-run --scope. Then the next renewal, which is sent at once, names no
 * group. Programs usually move at their start, so the first looks come quickly. */
static void look_at_cgroups(struct exec *x)
{
    char *cgroup = x->holder.lock.cgroup;

    if (mono_now_ms() < x->look_at) {
        return;
    }
    if (cgroup[0] && !family_is_within(&x->job.family, cgroup)) {
        cgroup[0] = 0;
        deadline_wake(&x->holder.deadline);
    }
    x->look_ms = mono_earlier(2 * x->look_ms, LOOK_MS_MAX);
    x->look_at = cgroup[0] ? ctl_deadline(x->look_ms) : UINT64_MAX;
}

/* Returns when the next one is due. */
static uint64_t turn_addons(struct exec *x)
{
    uint64_t due = UINT64_MAX;

    for (struct addon *a = x->addons; a; a = a->next) {
        struct ctl_error e = {0};

        if (a->kind->turn && a->kind->turn(a, &x->holder, &x->job, &e)) {
            stop(x, "is given up", e.message, e.status ? e.status : EXEC_LOST);
        }
        due = a->due ? mono_earlier(due, a->due) : due;
    }
    return due;
}

/* The guardian reports the process before its exec, so a program that is missing is looked for here. */
static void notice_start(struct exec *x)
{
    bool runs = !x->holder.lock.runs && x->job.group && !x->job.is_ending && !x->absent;

    for (const struct addon *a = x->addons; a; a = a->next) {
        runs = runs && !a->is_starting;
    }
    if (runs) {
        lock_set_running(&x->holder);
    }
}

static void follow(struct exec *x)
{
    x->look_ms = LOOK_MS_MIN;
    x->look_at = ctl_deadline(x->look_ms);
    for (;;) {
        pass_signals(x);
        job_turn(&x->job, mono_now_ms());
        if (x->job.silent) {
            lose_silently(x);
        } else if (x->job.late) {
            lose(x, "the lease ended before it was started");
        }
        if (x->job.gone) { /* if it ended before it was stopped, its own exit status counts */
            break;
        }
        look_at_cgroups(x);
        talk(x);
        uint64_t due = turn_addons(x);
        notice_start(x);
        due = mono_earlier(due, mono_earlier(converse_due(x), job_due(&x->job, mono_now_ms())));
        doze(x, job_fd(&x->job), mono_earlier(due, x->look_at));
    }
}

/* ---- What became of it ---- */

static int stopped(const struct exec *x, struct ctl_error *e)
{
    (void)ctl_fail(e, x->holder.lock.is_asked ? -RD_ETRANSFER : x->holder.kind->lost_code,
                   "%s with fence %" PRIu64 " %s: %s. %s was %s within %s", x->holder.kind->what,
                   x->holder.deadline.fence, x->fate, x->why_stopped.message, x->program,
                   x->job.killing || x->job.forsaken ? "killed" : "stopped",
                   human_duration_text(mono_now_ms() - x->stopped_at).text);
    e->status = x->why_stopped.status;
    e->is_routine = x->holder.lock.is_asked;
    e->leader = x->holder.leader;
    return e->code;
}

static int not_run(const char *name, int error, struct ctl_error *e)
{
    int status = spawn_status(error);
    int code = status == SPAWN_NOT_FOUND ? -RD_ENOT_FOUND : -RD_EINVALID;

    (void)ctl_fail(e, error == EACCES ? -RD_EPERMISSION : code, "cannot run %s: %s", name,
                   err_text(-error));
    e->status = status;
    return e->code;
}

static int judge(const struct exec *x, struct ctl_error *e)
{
    const char *name = x->program;
    const struct job *j = &x->job;

    if (x->stopped_at) {
        return stopped(x, e);
    }
    if (j->failure) {
        return ctl_fail(e, -RD_EINVALID, "the guardian of %s cannot work: %s", name,
                        err_text(-j->failure));
    }
    if (j->forsaken) {
        return ctl_fail(e, -RD_EINVALID, "the guardian of %s was killed, so it was killed, too",
                        name);
    }
    return j->not_run ? not_run(name, j->not_run, e) : j->status;
}

/* "Released" means that the work is done, so raftd then misses no holder. A signal that raftctl has
 * got, too, was meant to end the program. */
static enum lock_end end_of(const struct exec *x)
{
    const struct job *j = &x->job;

    if (x->holder.lock.end != LOCK_END_RELEASED) {
        return x->holder.lock.end;
    }
    if (x->stopped_at || relay_has_got(&x->relay, SIGTERM)) {
        return LOCK_END_STOPPED;
    }
    bool was_meant = relay_has_got(&x->relay, j->signal ? j->signal : SIGINT);
    bool has_failed = j->forsaken || j->not_run || (j->status != 0 && !was_meant);
    return has_failed ? LOCK_END_DIED : LOCK_END_RELEASED;
}

static int moved_before_start(const struct exec *x, struct ctl_error *e)
{
    (void)ctl_fail(e, -RD_ETRANSFER,
                   "the lock with fence %" PRIu64 " is moved on request: %s. %s was not started",
                   x->holder.deadline.fence, why_asked, x->program);
    e->is_routine = true;
    e->status = EXEC_LOST;
    return e->code;
}

/* From the first claim until the release. */
static int hold(struct exec *x, struct ctl_error *e)
{
    int code = x->holder.lock.is_asked ? moved_before_start(x, e) : prepare(x, e);

    if (code == ADDON_SKIP) {
        code = 0;
    } else if (code == 0 && (code = start(x, e)) == 0) {
        follow(x);
        /* Before the release, whose time must not count as the time to stop the program. */
        code = judge(x, e);
        x->holder.lock.end = end_of(x);
    }
    for (struct addon *a = x->addons; a != x->unprepared; a = a->next) {
        code = a->kind->ended ? a->kind->ended(a, &x->holder, &x->job, code, e) : code;
    }
    return code;
}

static int run(struct exec *x, struct ctl_error *e)
{
    const char *name = x->inv->rest[0] ? x->inv->rest[0] : "The holder";

    (void)snprintf(x->program, sizeof x->program, "%s", name);
    (void)snprintf(x->socket, sizeof x->socket, "%s", x->ctl->socket);
    x->ctl->socket = x->socket;
    x->absent = x->inv->rest[0] ? spawn_look(name) : 0;
    if (x->absent && (!name[0] || x->absent == ENAMETOOLONG)) { /* no file can have this name */
        return not_run(name, x->absent, e);
    }
    if (access(FAMILY_LIST, F_OK) != 0) {
        return ctl_fail(e, -RD_EINVALID,
                        "cannot watch the processes of a program: " FAMILY_LIST
                        ": %s. Mount /proc, and use a kernel with CONFIG_PROC_CHILDREN",
                        err_text(-errno));
    }
    int code = relay_open(&x->relay);
    if (code) {
        return ctl_fail(e, -RD_EINVALID, "cannot catch signals: %s", err_text(code));
    }
    code = wait_to_start(x, e);
    code = code ? code : vet(x, e);
    code = code ? code : hold(x, e);
    holder_release(&x->holder);
    guard_end(&x->stand_in);
    if (x->job.gone) {
        job_end(&x->job);
        take_terminal_back(x);
    }
    (void)close(x->relay.fd);
    relay_end_if_interrupted(&x->relay, code);
    return code;
}

static int run_as(const struct holder *holder, struct addon *addons, struct ctl_error *e)
{
    static struct exec x; /* large */
    const struct invocation *inv = holder->inv;

    int code = check_attach(inv, &addons, e);
    if (code) {
        return code;
    }
    x = (struct exec){.ctl = holder->ctl,
                      .inv = inv,
                      .name = inv->command->name,
                      .holder = *holder,
                      .addons = addons,
                      .unprepared = addons,
                      .began = mono_now_ms(),
                      .give_up_at = UINT64_MAX,
                      .retry_ms = RETRY_MS_MIN};
    if (inv->set[OPT_WAIT_TIMEOUT]) {
        x.tries_once = inv->number[OPT_WAIT_TIMEOUT] == 0;
        x.give_up_at = x.began + (x.tries_once ? x.ctl->timeout_ms : inv->number[OPT_WAIT_TIMEOUT]);
    }
    deadline_init(&x.holder.deadline,
                  inv->set[OPT_GRACE] ? inv->number[OPT_GRACE] : GRACE_MS_DEFAULT);
    for (const struct addon *a = addons; a; a = a->next) {
        if (a->linger_ms > x.holder.lock.linger_ms) {
            x.holder.lock.linger_ms = a->linger_ms;
            x.holder.deadline.least_ms = a->linger_ms + PREPARE_MS;
        }
    }
    return run(&x, e);
}

/* ---- The commands ---- */

static int result_of(int code, struct ctl_error *e)
{
    if (code < 0 && e->status == 0) {
        e->status = EXEC_FAILED;
    }
    if (code == -RD_EUSAGE) {
        e->code = -RD_EINVALID; /* the socket path is too long: the usage line would not help */
    }
    return code < 0 ? e->code : code;
}

int exec_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    const struct holder holder = {.kind = &holder_of_leadership, .ctl = ctl, .inv = inv};

    return result_of(run_as(&holder, NULL, e), e);
}

int lock_run_with(struct ctl *ctl, const struct invocation *inv, struct addon *addons,
                  struct ctl_error *e)
{
    struct holder holder = {.kind = &holder_of_lock, .ctl = ctl, .inv = inv};
    char host[HOST_NAME_MAX + 1] = "";
    const char *value = inv->set[OPT_VALUE] ? inv->text[OPT_VALUE] : host;

    (void)gethostname(host, sizeof host);
    holder.lock.value = blob_copy(value, strlen(value));
    holder.lock.ttl_ms = inv->set[OPT_TTL] ? inv->number[OPT_TTL] : LOCK_TTL_MS_DEFAULT;
    int code = lock_name_read(inv->args[0], &holder.lock.name, e);
    code = code ? code : run_as(&holder, addons, e);
    blob_unref(holder.lock.name);
    blob_unref(holder.lock.value);
    return result_of(code, e);
}

int lock_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    return lock_run_with(ctl, inv, NULL, e);
}
