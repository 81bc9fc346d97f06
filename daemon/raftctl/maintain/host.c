#include "raftctl/maintain/host.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/human.h"
#include "client/interruption.h"
#include "client/output.h"
#include "raftctl/maintain/record.h"
#include "supervisor/process/spawn.h"
#include "supervisor/rules/supervisor.h"

enum { POLL_MS = 10, ASK_MS = 30000 };

static const int endings[] = {SIGHUP, SIGINT, SIGTERM};

static int status_of(pid_t pid)
{
    int status = 0;

    while (pid > 0 && waitpid(pid, &status, 0) < 0) {
        pid = errno == EINTR ? pid : -1;
    }
    if (pid < 0) {
        return SUPERVISOR_FAILED;
    }
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

/* If SIGCHLD is ignored, a child leaves no status. */
static pid_t new_child(void)
{
    (void)signal(SIGCHLD, SIG_DFL);
    return fork();
}

static void note_process(pid_t pid, const char *program)
{
    struct ctl_error e;

    if (record_note_process(pid, program, &e)) {
        ctl_warn("maintain", "undrain will not know that %s runs: %s", program, e.message);
    }
}

/* Until the exec, this process shares the lock of the record. So no repeat can miss it. */
static _Noreturn void become_program(char *const *argv, const sigset_t *mask)
{
    note_process(getpid(), argv[0]);
    interruption_catch(false);
    (void)pthread_sigmask(SIG_SETMASK, mask, NULL);
    (void)execvp(argv[0], argv);
    const int error = errno;
    ctl_warn("maintain", "cannot run %s: %s", argv[0], err_text(-error));
    _exit(spawn_status(error));
}

struct relay {
    sigset_t awaited; /* blocked */
    int number;       /* of the last signal; 0: none */
    bool has_spread;  /* Ctrl-C has reached the whole process group */
};

static sigset_t awaited_signals(void)
{
    sigset_t set = ctl_signals((const int[]){SIGCHLD, 0});
    struct sigaction now;

    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        if (sigaction(endings[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN) {
            (void)sigaddset(&set, endings[i]);
        }
    }
    return set;
}

/* A shell dies of a signal without passing it on. Its children then become those of raftctl. */
static void pass_on(const struct relay *r, pid_t pid)
{
    if (r->number) {
        (void)prctl(PR_SET_CHILD_SUBREAPER, 1UL);
    }
    if (r->number && !r->has_spread) {
        (void)kill(pid, r->number);
    }
}

static bool has_ended(pid_t pid)
{
    siginfo_t info = {0};

    return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) || info.si_pid;
}

static int relay_until_end(struct relay *r, pid_t pid)
{
    siginfo_t info;

    pass_on(r, pid);
    while (!has_ended(pid)) {
        if (sigwaitinfo(&r->awaited, &info) > 0 && info.si_signo != SIGCHLD) {
            r->number = info.si_signo;
            r->has_spread = info.si_signo == SIGINT && info.si_code == SI_KERNEL;
            pass_on(r, pid);
        }
    }
    return status_of(pid);
}

/* A daemon that the program has started has left the process group. 0: there is none. */
static pid_t next_orphan(void)
{
    const int fd = open("/proc/thread-self/children", O_RDONLY | O_CLOEXEC);
    char text[4096] = "", *at = text;
    pid_t pid;

    (void)!read(fd, text, sizeof text - 1);
    fd_close(fd);
    do {
        pid = (pid_t)strtol(at, &at, 10);
    } while (pid && (*at != ' ' || getpgid(pid) != getpgrp()));
    return pid;
}

int host_run(char *const *argv)
{
    struct relay r = {.awaited = awaited_signals()};
    sigset_t mask;

    (void)pthread_sigmask(SIG_BLOCK, &r.awaited, &mask);
    r.number = interruption_signal();
    pid_t pid = new_child();
    if (pid == 0) {
        become_program(argv, &mask);
    }
    const int status = pid < 0 ? SUPERVISOR_FAILED : relay_until_end(&r, pid);
    while (r.number && (pid = next_orphan()) != 0) {
        note_process(pid, argv[0]);
        (void)relay_until_end(&r, pid);
    }
    if (r.number && !interruption_signal()) {
        (void)raise(r.number);
    }
    (void)pthread_sigmask(SIG_SETMASK, &mask, NULL);
    return status;
}

/* systemd also signals the processes that appear while it stops a unit. */
static pid_t new_deaf_child(void)
{
    const sigset_t signals = awaited_signals();
    sigset_t mask;

    (void)pthread_sigmask(SIG_BLOCK, &signals, &mask);
    const pid_t pid = new_child();
    for (size_t i = 0; pid == 0 && i < sizeof endings / sizeof *endings; i++) {
        (void)signal(endings[i], SIG_IGN);
    }
    (void)pthread_sigmask(SIG_SETMASK, &mask, NULL);
    return pid;
}

static _Noreturn void become_script(const char *script, int output)
{
    (void)setsid();
    (void)dup2(open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
    (void)dup2(output, STDOUT_FILENO);
    (void)dup2(output, STDERR_FILENO);
    (void)execl("/bin/sh", "sh", "-c", script, (char *)NULL);
    _exit(spawn_status(errno));
}

/* It does not reap the process, so that the id of its group cannot be reused. */
static bool ends_by(pid_t pid, mono_ms deadline, bool heeds_signal)
{
    while (!has_ended(pid)) {
        if (mono_now_ms() >= deadline || (heeds_signal && interruption_signal())) {
            return false;
        }
        (void)poll(NULL, 0, POLL_MS);
    }
    return true;
}

static bool passes(const char *script, uint64_t limit_ms, bool heeds_signal, struct buf *why)
{
    const int output = memfd_create("check", MFD_CLOEXEC);
    const pid_t pid = heeds_signal ? new_child() : new_deaf_child();
    char line[200] = "";

    if (pid == 0) {
        become_script(script, output);
    }
    const bool is_in_time = pid < 0 || ends_by(pid, ctl_deadline(limit_ms), heeds_signal);
    if (pid > 0 && kill(-pid, SIGKILL)) {
        (void)kill(pid, SIGKILL); /* it has no group yet */
    }
    const int status = status_of(pid);
    (void)!pread(output, line, sizeof line - 1, 0);
    line[strcspn(line, "\n")] = 0;
    fd_close(output);
    if (!is_in_time) {
        buf_printf(why, "it takes longer than --timeout, %s", human_duration_text(limit_ms).text);
    } else if (status) {
        buf_printf(why, "exit status %d%s%s%s", status, line[0] ? ", \"" : "", line,
                   line[0] ? "\"" : "");
    }
    return status == 0;
}

bool host_passes(const char *script, uint64_t limit_ms, struct buf *why)
{
    return passes(script, limit_ms, true, why);
}

/* While an inhibitor delays a shutdown, only logind knows of it. */
bool host_shuts_down(void)
{
    static const char script[] =
        "test -e /run/systemd/shutdown/scheduled || busctl --auto-start=no get-property "
        "org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager "
        "PreparingForShutdown | grep -qx 'b true' || systemctl is-system-running | grep -qx "
        "stopping";
    struct buf why = BUF_INIT;
    const bool shuts_down = passes(script, ASK_MS, false, &why);

    buf_done(&why);
    return shuts_down;
}
