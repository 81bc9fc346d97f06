#include "supervisor/process/caller.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/err.h"
#include "base/human.h"
#include "base/mem.h"
#include "supervisor/process/aide.h"
#include "supervisor/process/family.h"

enum { SWEEPS_MAX = 50 }; /* 1 ms apart */
enum { OUT, ERR, STREAMS };

struct caller {
    char *command;
    sigset_t mask;
    int children;              /* a signalfd for SIGCHLD */
    struct caller_order order; /* the last one */
    bool is_dismissed;
    struct family family;
};

struct call {
    struct caller_order order;
    pid_t pid;
    int pipes[STREAMS]; /* -1: it has ended */
    struct last_line lines[STREAMS];
    siginfo_t end; /* si_pid is 0 if it did not end by itself */
};

/* Waits for the first order unless `flags` say otherwise. Only the newest one counts. */
static void read_orders(struct caller *c, int flags)
{
    ssize_t n;

    while ((n = recv(AIDE_SOCKET, &c->order, sizeof c->order, flags)) > 0) {
        flags = MSG_DONTWAIT;
    }
    c->is_dismissed = n == 0 || (errno != EAGAIN && errno != EINTR);
}

static _Noreturn void become_script(const struct caller *c, const struct call *call,
                                    const int *writers, pid_t parent)
{
    static char shell[] = "/bin/sh", option[] = "-c", name[] = "attach";
    static char words[][8] = {[ATTACH_WHERE] = "where", [ATTACH_MOVE] = "move"};
    char *argv[] = {shell, option, c->command, name, words[call->order.call], NULL};
    const struct caller_report begun = {.group = getpid()};

    (void)setpgid(0, 0);
    (void)send(AIDE_SOCKET, &begun, sizeof begun, MSG_NOSIGNAL);
    (void)dup2(writers[OUT], STDOUT_FILENO);
    (void)dup2(writers[ERR], STDERR_FILENO);
    _exit(spawn_status(spawn_exec(&(struct spawn){.argv = argv, .mask = c->mask}, parent,
                                  call->order.claim_until)));
}

/* 0, or -errno. */
static int launch(const struct caller *c, struct call *call)
{
    const pid_t self = getpid();
    int writers[STREAMS], code = 0;

    for (int i = 0; i < STREAMS; i++) {
        int ends[2] = {-1, -1};

        code = pipe2(ends, O_CLOEXEC) ? -errno : code;
        (void)fcntl(ends[0], F_SETFL, O_NONBLOCK);
        call->pipes[i] = ends[0];
        call->lines[i].is_complete = true;
        writers[i] = ends[1];
    }
    call->pid = code ? -1 : fork();
    if (call->pid == 0) {
        become_script(c, call, writers, self);
    }
    code = call->pid < 0 && !code ? -errno : code;
    (void)close(writers[OUT]);
    (void)close(writers[ERR]);
    return code;
}

static void doze(struct caller *c, struct call *call, uint64_t ms)
{
    struct pollfd p[] = {{.fd = call->pipes[OUT], .events = POLLIN},
                         {.fd = call->pipes[ERR], .events = POLLIN},
                         {.fd = AIDE_SOCKET, .events = POLLIN},
                         {.fd = c->children, .events = POLLIN}};
    struct signalfd_siginfo ignored;

    (void)poll(p, sizeof p / sizeof p[0], (int)ms);
    (void)!read(c->children, &ignored, sizeof ignored);
    for (int i = 0; i < STREAMS; i++) {
        if (p[i].revents && !last_line_read(call->pipes[i], &call->lines[i])) {
            (void)close(call->pipes[i]);
            call->pipes[i] = -1;
        }
    }
    read_orders(c, MSG_DONTWAIT);
}

/* The shell is reaped last, so the id of its group stays valid. */
static void await_end(struct caller *c, struct call *call)
{
    const mono_ms limit = mono_now_ms() + call->order.limit_ms;

    while (!c->is_dismissed && c->order.number == call->order.number) {
        const mono_ms now = mono_now_ms(), until = mono_earlier(limit, c->order.claim_until);

        (void)waitid(P_PID, (id_t)call->pid, &call->end, WEXITED | WNOHANG | WNOWAIT);
        if (call->end.si_pid || now >= until) {
            break;
        }
        doze(c, call, until - now);
    }
    (void)kill(-call->pid, SIGKILL);
    for (int i = 0; i < SWEEPS_MAX && family_reap(&c->family, 0) > 0; i++) {
        family_signal(&c->family, SIGKILL, 0);
        (void)poll(NULL, 0, 1);
    }
    for (int i = 0; i < STREAMS; i++) {
        (void)last_line_read(call->pipes[i], &call->lines[i]);
    }
}

static bool says(const struct last_line *line, const char *word)
{
    const size_t size = strlen(word);

    return strncmp(line->text, word, size) == 0 &&
           size + strspn(line->text + size, " \t") == line->size;
}

static void describe(const struct caller *c, struct call *call, struct caller_report *r)
{
    const siginfo_t *end = &call->end;
    struct last_line *out = &call->lines[OUT], *err = &call->lines[ERR];

    if (!end->si_pid && mono_now_ms() >= c->order.claim_until) {
        (void)snprintf(r->why, sizeof r->why, "the lock was not renewed in time");
    } else if (!end->si_pid) {
        (void)snprintf(r->why, sizeof r->why, "it did not end within %s",
                       human_duration_text(call->order.limit_ms).text);
    } else if (end->si_code != CLD_EXITED || end->si_status) {
        (void)snprintf(r->why, sizeof r->why, "%s %d",
                       end->si_code == CLD_EXITED ? "exit status" : "it was killed by signal",
                       end->si_status);
    } else if (call->order.call == ATTACH_MOVE) {
        return;
    } else if (says(out, "here") || says(out, "elsewhere")) {
        r->answer = says(out, "here") ? ATTACH_HERE : ATTACH_ELSEWHERE;
        return;
    } else {
        (void)snprintf(r->why, sizeof r->why, "its standard output has neither here nor elsewhere");
        err = out->size ? out : err;
    }
    last_line_append(err->size ? err : out, r->why, sizeof r->why);
}

static void carry_out(struct caller *c)
{
    struct call call = {.order = c->order};
    struct caller_report report = {.number = c->order.number};
    const int code = launch(c, &call);

    if (code) {
        (void)snprintf(report.why, sizeof report.why, "it cannot be started: %s", err_text(code));
    } else {
        await_end(c, &call);
        describe(c, &call, &report);
    }
    (void)close(call.pipes[OUT]);
    (void)close(call.pipes[ERR]);
    (void)send(AIDE_SOCKET, &report, sizeof report, MSG_NOSIGNAL);
}

void caller_run(void *task)
{
    static struct caller c; /* large */
    const struct caller_task *t = task;
    sigset_t child;

    c.command = mem_strdup(t->command);
    c.mask = t->how->mask;
    spawn_rename(t->how, "exec-attach");
    (void)sigemptyset(&child);
    (void)sigaddset(&child, SIGCHLD);
    c.children = signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK);
    if (c.children < 0 || family_open(&c.family) != 0) {
        return;
    }
    for (uint64_t done = 0; !c.is_dismissed;) {
        if (c.order.number == done) {
            read_orders(&c, 0);
        } else {
            done = c.order.number;
            carry_out(&c);
        }
    }
}
