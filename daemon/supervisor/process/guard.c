#include "supervisor/process/guard.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/mono.h"
#include "supervisor/process/pin.h"
#include "supervisor/process/relay.h"
#include "supervisor/rules/exit_wait.h"

/* Between two SIGKILLs, because a process may have forked before the first. */
enum { SWEEP_MS = 5 };

/* A job's wait is reported only after this time, because most descendants end at once. */
enum { SETTLE_MS = 200 };

#define GUARDIAN_NAME "exec-guard"

enum guard_command_kind {
    GUARD_COMMAND_RENEW,
    GUARD_COMMAND_STOP,
    GUARD_COMMAND_SIGNAL,
    GUARD_COMMAND_GRACE
};

struct guard_command {
    enum guard_command_kind kind;
    int signal_number;
    bool was_sent_to_group;
    struct guard_times times;
    uint64_t grace_ms;
};

/* ---- raftctl's side ---- */

static void send_command(const struct guard *g, const struct guard_command *o)
{
    (void)send(g->fd, o, sizeof *o, MSG_NOSIGNAL | MSG_DONTWAIT);
}

void guard_renew(const struct guard *g, const struct guard_times *times)
{
    send_command(g, &(struct guard_command){.kind = GUARD_COMMAND_RENEW, .times = *times});
}

void guard_set_grace(const struct guard *g, uint64_t grace_ms)
{
    send_command(g, &(struct guard_command){.kind = GUARD_COMMAND_GRACE, .grace_ms = grace_ms});
}

void guard_stop_program(const struct guard *g)
{
    send_command(g, &(struct guard_command){.kind = GUARD_COMMAND_STOP});
}

void guard_signal(const struct guard *g, int number, bool to_group)
{
    send_command(g, &(struct guard_command){.kind = GUARD_COMMAND_SIGNAL,
                                            .signal_number = number,
                                            .was_sent_to_group = to_group});
}

int guard_next_report(const struct guard *g, struct guard_report *out)
{
    ssize_t n;

    /* If the guardian ended with an unread command, ECONNRESET comes once, before its reports. */
    do {
        n = recv(g->fd, out, sizeof *out, MSG_DONTWAIT);
    } while (n < 0 && (errno == EINTR || errno == ECONNRESET));
    if (n == (ssize_t)sizeof *out) {
        return 1;
    }
    return n < 0 && errno == EAGAIN ? 0 : -EPIPE;
}

void guard_kill_guardian(struct guard *g)
{
    if (g->pid) {
        (void)kill(g->pid, SIGKILL); /* before close(), which it would take for raftctl's death */
        while (waitpid(g->pid, NULL, 0) < 0 && errno == EINTR) {
        }
        (void)close(g->fd);
        g->pid = 0;
    }
}

/* ---- The guardian ---- */

struct guardian {
    int socket;                  /* the socket to raftctl */
    int timer;                   /* a timerfd */
    int sigchld_fd;              /* a signalfd for SIGCHLD */
    int kill_on_exit_sockets[2]; /* see kill_group_on_exit(); zeros if there is none */
    pid_t program_pid;           /* not valid after the program has exited */
    pid_t own_group; /* the program's pid as the id of a group, while that cannot be reused; or 0 */
    pid_t kept_child; /* the child that reserves `own_group`, and is never reaped; or 0 */
    pid_t last_group, last_session; /* the program's, when it exited */
    pid_t raftctls_group;
    int raftctls_nice;
    uint64_t grace_ms;
    struct guard_times deadlines;
    uint64_t sigterm_sent_at; /* when SIGTERM was sent; 0 if not yet */
    bool is_orphaned;         /* raftctl has ended */
    bool has_sent_sigkill;    /* SIGKILL was sent */
    bool has_program_exited;  /* the program itself has ended */
    int status;               /* its exit status, if it has ended */
    int signal;               /* the signal that has ended it; 0 if none */
    struct exit_wait wait;
    uint64_t last_terminated_start; /* `last_start` of the scan before EXIT_WAIT_TERMINATE */
    bool has_terminal;              /* as in struct spawn */
    bool is_job;                    /* as in struct spawn */
    bool was_asked_to_end;          /* a SIGTERM was forwarded */
    bool has_reported_end;          /* GUARD_ENDED was reported */
    struct family_names awaited_descendants; /* as in the last GUARD_WAITING */
    bool has_watchdog;
    timer_t watchdog; /* see start_watchdog() */
    struct family descendants;
};

static void send_report(const struct guardian *g, const struct guard_report *r)
{
    (void)send(g->socket, r, sizeof *r, MSG_NOSIGNAL | MSG_DONTWAIT);
}

static void send_simple_report(const struct guardian *g, enum guard_report_type news, int value)
{
    send_report(g, &(struct guard_report){.type = news, .value = value});
}

[[noreturn]] static void report_failure_and_exit(const struct guardian *g, int error)
{
    send_simple_report(g, GUARD_FAILED, error);
    _exit(1);
}

static struct itimerspec one_shot_timer_at(uint64_t at)
{
    return (struct itimerspec){
        .it_value = {.tv_sec = (time_t)(at / 1000), .tv_nsec = (long)(at % 1000) * 1000000 + 1}};
}

static void set_watchdog(const struct guardian *g)
{
    const struct itimerspec t = g->deadlines.watchdog_kill_at
                                    ? one_shot_timer_at(g->deadlines.watchdog_kill_at)
                                    : (struct itimerspec){0};

    if (g->has_watchdog) {
        (void)timer_settime(g->watchdog, TIMER_ABSTIME, &t, NULL);
    }
}

/* Starts a timer that kills the guardian at watchdog_kill_at. SIGKILL also ends a guardian that
 * waits for a page, and its end kills the program (kill_group_on_exit()). This is only a fallback,
 * because a dead guardian cannot kill the processes outside the program's group. */
static void start_watchdog(struct guardian *g)
{
    struct sigevent death = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL};

    g->has_watchdog = timer_create(CLOCK_BOOTTIME, &death, &g->watchdog) == 0;
    set_watchdog(g);
}

static void end_watchdog(struct guardian *g)
{
    if (g->has_watchdog) {
        (void)timer_delete(g->watchdog);
        g->has_watchdog = false;
    }
}

static void signal_own_group(const struct guardian *g, int number)
{
    if (g->own_group) {
        (void)kill(-g->own_group, number);
    }
}

/* Sends SIGTERM to all processes of the program, one by one to those outside its group. SIGCONT
 * follows, because a stopped process does not handle SIGTERM. */
static void terminate(struct guardian *g, uint64_t now)
{
    static const int signals[] = {SIGTERM, SIGCONT};

    g->sigterm_sent_at = now;
    for (size_t i = 0; g->program_pid && i < sizeof signals / sizeof signals[0]; i++) {
        signal_own_group(g, signals[i]);
        family_signal(&g->descendants, signals[i], g->own_group);
    }
}

static void kill_all(struct guardian *g)
{
    signal_own_group(g, SIGKILL);
    family_signal(&g->descendants, SIGKILL, 0);
    if (!g->has_sent_sigkill) {
        g->has_sent_sigkill = true;
        end_watchdog(g);
        send_simple_report(g, GUARD_KILLING, 0);
    }
}

static uint64_t sigkill_due_at(const struct guardian *g)
{
    uint64_t after_grace = g->sigterm_sent_at ? g->sigterm_sent_at + g->grace_ms : UINT64_MAX;

    if (g->is_orphaned) {
        return 0;
    }
    return mono_earlier(after_grace, g->deadlines.kill_at);
}

static void signal_group(struct guardian *g, pid_t group, int number)
{
    if (g->own_group && group == g->own_group) {
        signal_own_group(g, number);
    } else {
        family_signal_group(&g->descendants, number, group);
    }
}

/* Forwards a signal to the program, unless the program has already got it as a member of raftctl's
 * process group. A signal to that group does not reach the guardian. So if the guardian has it,
 * too, it was sent to a list of processes, as by kill $(pidof raftctl), and the program lacks
 * it. */
static void forward_signal(struct guardian *g, const struct guard_command *o)
{
    const struct relay_rule *rule = relay_rule(o->signal_number);
    pid_t group = g->has_program_exited ? g->last_group : getpgid(g->program_pid);

    g->was_asked_to_end |= o->signal_number == SIGTERM;
    if (!relay_consume_pending(o->signal_number) && o->was_sent_to_group &&
        group == g->raftctls_group) {
        return;
    }
    signal_group(g, group, rule->forwarded_signal);
    if (rule->follow_up_signal) {
        signal_group(g, group, rule->follow_up_signal);
    }
}

/* Ends the wait for the descendants if the signal asks for an end. A shell starts background
 * processes with SIGINT ignored, so forwarding the signal would not be enough. The work is
 * incomplete then, and its status says so. Returns true if the wait has ended. */
static bool interrupt_descendant_wait(struct guardian *g, int number)
{
    if (!g->has_program_exited || g->has_reported_end || !relay_is_terminating_signal(number)) {
        return false;
    }
    g->was_asked_to_end = true;
    g->signal = number;
    g->status = 128 + number;
    return true;
}

static void handle_command(struct guardian *g, const struct guard_command *o, uint64_t now)
{
    switch (o->kind) {
    case GUARD_COMMAND_RENEW:
        g->deadlines = o->times;
        set_watchdog(g);
        break;
    case GUARD_COMMAND_STOP:
        if (!g->sigterm_sent_at) {
            terminate(g, now);
        }
        break;
    case GUARD_COMMAND_GRACE:
        g->grace_ms = o->grace_ms;
        break;
    case GUARD_COMMAND_SIGNAL:
        if (!interrupt_descendant_wait(g, o->signal_number)) {
            forward_signal(g, o);
        }
        break;
    }
}

static void handle_commands(struct guardian *g, uint64_t now)
{
    struct guard_command o;

    while (!g->is_orphaned) {
        ssize_t n = recv(g->socket, &o, sizeof o, MSG_DONTWAIT);
        if (n == (ssize_t)sizeof o) {
            handle_command(g, &o, now);
        } else if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
            g->is_orphaned = true;
        } else if (errno == EAGAIN) {
            return;
        }
    }
}

/* Reaps the program, because its descendants may be waiting for its pid to disappear. The id of its
 * process group must not be reused (guard.h), so a new child, which exits at once, first takes its
 * place in that group. If that fails, the program stays. On a terminal the guardian has made no
 * group, and from now on signals each process by itself. */
static void reap_program(struct guardian *g)
{
    pid_t child = 0;

    if (!g->has_terminal) {
        child = _Fork(); /* the handlers of fork() use memory that is not locked */
        if (child == 0) {
            _exit(0);
        }
        if (child < 0 || setpgid(child, g->own_group) != 0) {
            return;
        }
    }
    (void)waitpid(g->program_pid, NULL, WNOHANG);
    g->kept_child = child;
    g->own_group = child ? g->own_group : 0;
}

/* Records the program's exit status, and reaps it, if it has ended. */
static void poll_program(struct guardian *g, uint64_t now)
{
    siginfo_t i = {0};

    if (!g->has_program_exited &&
        waitid(P_PID, (id_t)g->program_pid, &i, WEXITED | WNOHANG | WNOWAIT) == 0 && i.si_pid) {
        g->has_program_exited = true;
        g->status = i.si_code == CLD_EXITED ? i.si_status : 128 + i.si_status;
        g->signal = i.si_code == CLD_EXITED ? 0 : i.si_status;
        g->last_group = getpgid(g->program_pid);
        g->last_session = getsid(g->program_pid);
        g->wait = exit_wait_begin(g->is_job, now);
        reap_program(g);
    }
}

static bool has_exited_by_itself(const struct guardian *g)
{
    return g->status == 0 && !g->sigterm_sent_at && !g->was_asked_to_end && !g->has_sent_sigkill;
}

/* Reports the names of the descendants that a job waits for. raftctl may not be reading, so changed
 * names are reported only while the socket is empty. */
static void report_wait(struct guardian *g, const struct family_names *names, uint64_t now)
{
    int unread = 0;

    (void)ioctl(g->socket, TIOCOUTQ, &unread);
    if (g->is_job && now >= g->wait.exited_at + SETTLE_MS && !unread &&
        strcmp(names->text, g->awaited_descendants.text) != 0) {
        g->awaited_descendants = *names;
        send_report(g, &(struct guard_report){.type = GUARD_WAITING, .process_names = *names});
    }
}

static void report_leftovers(const struct guardian *g, const struct family_names *names)
{
    send_report(g, &(struct guard_report){.type = GUARD_LEFTOVERS, .process_names = *names});
}

static void signal_detached(struct guardian *g, int number)
{
    family_signal_detached(&g->descendants, number, g->last_session, g->last_terminated_start);
}

/* Carries out the next step of the wait for the descendants of a program that has exited by itself
 * with 0. Returns true if the wait continues. */
static bool advance_exit_wait(struct guardian *g, uint64_t now)
{
    const bool has_processes = family_reap(&g->descendants, g->kept_child) > 0;
    const struct family_scan scan = family_scan(&g->descendants, g->last_session, g->kept_child);
    const struct exit_wait_sample sample = {.has_processes = has_processes,
                                            .has_detached = scan.detached_names.text[0] != 0,
                                            .activity = scan.activity};

    switch (exit_wait_step(&g->wait, &sample, g->grace_ms, now)) {
    case EXIT_WAIT_CONTINUE:
        report_wait(g, &scan.names, now);
        break;
    case EXIT_WAIT_TERMINATE:
        report_leftovers(g, &scan.detached_names);
        g->last_terminated_start = scan.last_start;
        signal_detached(g, SIGTERM);
        signal_detached(g, SIGCONT);
        break;
    case EXIT_WAIT_KILL:
        signal_detached(g, SIGKILL);
        break;
    case EXIT_WAIT_FAILED:
        report_leftovers(g, &scan.names);
        return false;
    case EXIT_WAIT_FINISHED:
        return false;
    }
    return true;
}

/* Reports the end of the program, and stops the processes that it has left behind. */
static void report_end_and_stop_rest(struct guardian *g, uint64_t now)
{
    g->has_reported_end = true;
    send_simple_report(g, GUARD_ENDED, g->signal);
    terminate(g, g->sigterm_sent_at ? g->sigterm_sent_at : now);
}

/* Checks whether the program has ended, and sends the signals that are due. Returns false when no
 * process of the program is left. */
static bool enforce_deadline(struct guardian *g, uint64_t now)
{
    poll_program(g, now);
    if (g->has_program_exited && !g->has_reported_end &&
        !(has_exited_by_itself(g) && advance_exit_wait(g, now))) {
        report_end_and_stop_rest(g, now);
    } else if (!g->sigterm_sent_at && now >= g->deadlines.term_at) {
        send_simple_report(g, GUARD_EXPIRED, 0);
        terminate(g, now);
    }
    if (now >= sigkill_due_at(g)) {
        kill_all(g);
    }
    return family_reap(&g->descendants, g->kept_child) > 0 || !g->has_reported_end;
}

/* Sleeps until `at`, the end of a child, or a command from raftctl. It uses a timerfd, because the
 * timeout of poll() does not count the time in which the machine was suspended. */
static void sleep_until(struct guardian *g, uint64_t at)
{
    const struct itimerspec t = one_shot_timer_at(at);
    struct pollfd p[] = {{.fd = g->timer, .events = POLLIN},
                         {.fd = g->sigchld_fd, .events = POLLIN},
                         {.fd = g->is_orphaned ? -1 : g->socket, .events = POLLIN}};
    struct signalfd_siginfo ignored;

    (void)timerfd_settime(g->timer, TFD_TIMER_ABSTIME, &t, NULL);
    (void)poll(p, sizeof p / sizeof p[0], -1);
    while (read(g->sigchld_fd, &ignored, sizeof ignored) > 0) {
    }
}

static uint64_t next_wakeup_at(const struct guardian *g)
{
    if (g->has_sent_sigkill) {
        return mono_now_ms() + SWEEP_MS;
    }
    uint64_t due = sigkill_due_at(g);
    if (g->has_program_exited && !g->has_reported_end) {
        due = mono_earlier(due, exit_wait_next_step_at(&g->wait, mono_now_ms()));
    }
    return !g->sigterm_sent_at && g->deadlines.term_at < due ? g->deadlines.term_at : due;
}

/* Sets up the guardian's signals and descriptors, or exits. The guardian gets SIGCONT when raftctl
 * dies, because it may have been stopped together with raftctl, and now has work to do. */
static void set_up_guardian(struct guardian *g, pid_t parent)
{
    sigset_t all;

    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, NULL);
    (void)prctl(PR_SET_PDEATHSIG, SIGCONT, 0, 0, 0);
    g->is_orphaned = getppid() != parent;
    (void)sigemptyset(&all);
    (void)sigaddset(&all, SIGCHLD);
    g->raftctls_group = getpgrp();
    g->sigchld_fd = signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
    g->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
    int code = family_open(&g->descendants);
    if (g->sigchld_fd < 0 || g->timer < 0 || code) {
        report_failure_and_exit(g, code ? -code : errno);
    }
}

/* Closes the descriptors that the guardian has inherited, so that the readers of the program's
 * pipes see the end of its output. */
static void close_inherited_fds(const struct guardian *g)
{
    const int own[] = {g->socket,
                       g->timer,
                       g->sigchld_fd,
                       g->descendants.children_file_fd,
                       g->kill_on_exit_sockets[0],
                       g->kill_on_exit_sockets[1]};
    const size_t count = sizeof own / sizeof own[0];
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    int fd = STDIN_FILENO, last = 0;

    for (; fd <= STDERR_FILENO; fd++) {
        (void)dup2(null, fd);
    }
    for (size_t i = 0; i < count; i++) {
        last = own[i] > last ? own[i] : last;
    }
    for (; fd <= last; fd++) {
        size_t i = 0;

        while (i < count && own[i] != fd) {
            i++;
        }
        if (i == count) {
            (void)close(fd);
        }
    }
    spawn_close_fds_from(fd);
}

/* Makes the kernel kill the program's process group when the guardian ends, even if no other
 * process is left. The kernel closes one socket of this pair first, and then sends the other
 * socket's signal (fcntl(2)). */
static void kill_group_on_exit(struct guardian *g, pid_t group)
{
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, g->kill_on_exit_sockets) != 0) {
        return;
    }
    for (int i = 0; i < 2; i++) {
        (void)fcntl(g->kill_on_exit_sockets[i], F_SETOWN, -group);
        (void)fcntl(g->kill_on_exit_sockets[i], F_SETSIG, SIGKILL);
        (void)fcntl(g->kill_on_exit_sockets[i], F_SETFL, O_ASYNC);
    }
}

/* Gives this process the guardian's name and raftctl's priority, after the fork of the program. The
 * priority is not inherited if a unit raises it for raftctl alone, with SCHED_RESET_ON_FORK. */
static void become_guardian(const struct guardian *g, const struct spawn *command)
{
    spawn_set_title(command, GUARDIAN_NAME);
    (void)setpriority(PRIO_PROCESS, 0, g->raftctls_nice);
}

/* Forks and executes the program, which runs only after the guardian has left raftctl's process
 * group. On a terminal the guardian also leaves the session. Otherwise the kernel would take it for
 * a shell that can continue the group, and ^Z would stop a program that no shell controls. */
static void start_program(struct guardian *g, const struct spawn *command)
{
    pid_t self = getpid();
    int gate;
    pid_t pid = relay_fork_with_signals(&gate);

    if (pid < 0) {
        report_failure_and_exit(g, -pid);
    }
    if (pid == 0) {
        int error = spawn_exec(command, self, g->deadlines.term_at);
        send_simple_report(g, error == ETIME ? GUARD_LATE : GUARD_NOT_RUN, error);
        _exit(spawn_errno_to_exit_status(error));
    }
    if (command->has_terminal) {
        (void)setsid();
    } else {
        (void)setpgid(pid, pid);
        (void)setpgid(0, 0);
        kill_group_on_exit(g, pid);
    }
    g->program_pid = g->own_group = g->kept_child = pid;
    g->has_terminal = command->has_terminal;
    g->is_job = command->is_job;
    become_guardian(g, command);
    send_simple_report(g, GUARD_STARTED, pid);
    (void)close(gate);
    close_inherited_fds(g);
}

static void guard_program(struct guardian *g, const struct spawn *command)
{
    if (!pin_memory()) {
        start_watchdog(g);
    }
    start_program(g, command);
    handle_commands(g, mono_now_ms());
    while (enforce_deadline(g, mono_now_ms())) {
        sleep_until(g, next_wakeup_at(g));
        handle_commands(g, mono_now_ms());
    }
    end_watchdog(g);
    send_simple_report(g, GUARD_GONE, g->status);
}

static void run_kill_callback_loop(struct guardian *g, const struct spawn *command)
{
    (void)pin_memory();
    for (;; sleep_until(g, next_wakeup_at(g))) {
        handle_commands(g, mono_now_ms());
        g->has_sent_sigkill |= mono_now_ms() >= sigkill_due_at(g);
        if (g->has_sent_sigkill && !command->kill_at_deadline(command->arg) && g->is_orphaned) {
            return;
        }
    }
}

/* Blocks until raftctl has ended, and discards its commands. */
static void wait_for_raftctl_exit(const struct guardian *g)
{
    struct guard_command o;
    ssize_t n;

    do {
        n = recv(g->socket, &o, sizeof o, 0);
    } while (n > 0 || (n < 0 && errno == EINTR));
}

[[noreturn]] static void guardian_run(struct guardian *g, const struct spawn *command, pid_t parent)
{
    set_up_guardian(g, parent);
    if (command->argv && !g->is_orphaned) {
        guard_program(g, command);
    } else {
        become_guardian(g, command);
        close_inherited_fds(g);
    }
    if (command->kill_at_deadline) {
        run_kill_callback_loop(g, command);
    }
    if (command->on_raftctl_died) {
        wait_for_raftctl_exit(g);
        command->on_raftctl_died(command->arg);
    }
    _exit(0);
}

int guard_start(const struct spawn *command, const struct guard_times *times, uint64_t grace_ms,
                struct guard *out)
{
    static struct guardian g; /* only the guardian writes it */
    const int own_nice = getpriority(PRIO_PROCESS, 0);
    pid_t self = getpid();
    int ends[2], gate;

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return -errno;
    }
    pid_t pid = relay_fork_with_signals(&gate);
    if (pid == 0) {
        (void)close(ends[0]);
        g.socket = ends[1];
        g.deadlines = *times;
        g.grace_ms = grace_ms;
        g.raftctls_nice = own_nice;
        guardian_run(&g, command, self);
    }
    (void)close(ends[1]);
    if (pid < 0) {
        (void)close(ends[0]);
        return pid;
    }
    if (!command->argv) {
        (void)setpgid(pid, pid);
    }
    (void)close(gate);
    *out = (struct guard){.pid = pid, .fd = ends[0]};
    return 0;
}
