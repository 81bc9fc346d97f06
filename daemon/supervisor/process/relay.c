#include "supervisor/process/relay.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

/* A stopped program handles no signal, so SIGCONT follows those that end it. SIGTSTP is passed on
 * as SIGSTOP, because a program that catches it would run on without a shell that controls it. */
static const struct relay_rule rules[] = {
    {SIGHUP, SIGHUP, SIGCONT},   {SIGINT, SIGINT, SIGCONT}, {SIGQUIT, SIGQUIT, SIGCONT},
    {SIGTERM, SIGTERM, SIGCONT}, {SIGUSR1, SIGUSR1, 0},     {SIGUSR2, SIGUSR2, 0},
    {SIGALRM, SIGALRM, 0},       {SIGWINCH, SIGWINCH, 0},   {SIGCONT, SIGCONT, 0},
    {SIGTSTP, SIGSTOP, 0},
};
enum {
    RULES_COUNT = sizeof rules / sizeof rules[0],
    RULES_ENDING = 4,
    RULES_OF_FRONT = RULES_COUNT - 2, /* the front stops and continues like any process */
};

static const struct sigaction usual = {.sa_handler = SIG_DFL};

const struct relay_rule *relay_rule(int number)
{
    for (size_t i = 0; i < RULES_COUNT; i++) {
        if (rules[i].received_signal == number) {
            return &rules[i];
        }
    }
    return NULL;
}

static bool is_ignored(int number)
{
    struct sigaction now;

    return sigaction(number, NULL, &now) == 0 && now.sa_handler == SIG_IGN;
}

static sigset_t signal_set_of_rules(size_t count)
{
    sigset_t set;

    (void)sigemptyset(&set);
    for (size_t i = 0; i < count; i++) {
        if (!is_ignored(rules[i].received_signal)) {
            (void)sigaddset(&set, rules[i].received_signal);
        }
    }
    return set;
}

sigset_t relay_terminating_signals(void)
{
    return signal_set_of_rules(RULES_ENDING);
}

bool relay_is_terminating_signal(int number)
{
    const sigset_t ending = relay_terminating_signals();

    return sigismember(&ending, number) == 1;
}

/* Adds the signals that usually ask for a reload, which standbys get, too. HUP is left out on a
 * terminal, where it means that the terminal is closed. */
static void add_reload_signals(sigset_t *set)
{
    const int terminal = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    (void)sigaddset(set, SIGUSR1);
    (void)sigaddset(set, SIGUSR2);
    (void)sigaddset(set, SIGALRM);
    if (terminal < 0) {
        (void)sigaddset(set, SIGHUP);
    } else {
        (void)close(terminal);
    }
}

int relay_open(struct relay *r, bool is_service)
{
    sigset_t ends = relay_terminating_signals();

    (void)sigemptyset(&r->dropped_while_waiting);
    if (is_service) {
        add_reload_signals(&r->dropped_while_waiting);
    }
    (void)pthread_sigmask(SIG_BLOCK, &ends, &r->original_mask);
    (void)pthread_sigmask(SIG_BLOCK, &r->dropped_while_waiting, NULL);
    for (size_t i = 0; i < RULES_ENDING; i++) {
        if (sigismember(&r->original_mask, rules[i].received_signal) ||
            sigismember(&r->dropped_while_waiting, rules[i].received_signal)) {
            (void)sigdelset(&ends, rules[i].received_signal);
        }
    }
    (void)sigaction(SIGCHLD, &usual, NULL); /* if it were ignored, exit statuses would be lost */
    (void)sigemptyset(&r->received_signals);
    r->fd = signalfd(-1, &ends, SFD_CLOEXEC | SFD_NONBLOCK);
    return r->fd < 0 ? -errno : 0;
}

void relay_catch_all(struct relay *r)
{
    sigset_t all = signal_set_of_rules(RULES_COUNT);

    while (sigtimedwait(&r->dropped_while_waiting, NULL, &(struct timespec){0}) > 0) {
    }
    (void)signalfd(r->fd, &all, 0);
    /* From now on, neither the terminal nor a closed pipe keeps raftctl from its work. */
    (void)sigaddset(&all, SIGTTIN);
    (void)sigaddset(&all, SIGTTOU);
    (void)sigaddset(&all, SIGPIPE);
    (void)pthread_sigmask(SIG_BLOCK, &all, NULL);
}

/* Runs the front process: forwards signals to the keeper, and ends as the keeper does. The pipe
 * carries records in the format of a signalfd, so that relay_next_signal() can read either. */
[[noreturn]] static void run_job_control_process(const struct relay *r, pid_t keeper, int pipe)
{
    sigset_t awaited = signal_set_of_rules(RULES_OF_FRONT), blocked;
    int status = 0;

    (void)sigaddset(&awaited, SIGCHLD);
    (void)sigorset(&blocked, &awaited, &r->original_mask);
    (void)sigaddset(&blocked, SIGPIPE);
    (void)pthread_sigmask(SIG_SETMASK, &blocked, NULL);
    while (waitpid(keeper, &status, WNOHANG) == 0) {
        int number = sigwaitinfo(&awaited, NULL);
        if (number > 0 && number != SIGCHLD) {
            const struct signalfd_siginfo info = {.ssi_signo = (uint32_t)number};
            (void)!write(pipe, &info, sizeof info);
        }
    }
    if (WIFSIGNALED(status)) {
        relay_exit_by_signal(WTERMSIG(status));
    }
    _exit(WEXITSTATUS(status));
}

int relay_fork_for_job_control(struct relay *r, int keepers_fd)
{
    pid_t front = getpid();
    int ends[2];

    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) {
        return -errno;
    }
    pid_t keeper = fork();
    if (keeper > 0) {
        (void)close(keepers_fd);
        run_job_control_process(r, keeper, ends[1]);
    }
    int code = keeper < 0 ? -errno : 0;
    (void)close(ends[1]);
    (void)close(r->fd);
    r->fd = ends[0];
    if (keeper == 0 && (prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) != 0 || getppid() != front)) {
        _exit(1);
    }
    return code;
}

static bool is_pending(int number)
{
    sigset_t pending;

    return sigpending(&pending) == 0 && sigismember(&pending, number) == 1;
}

pid_t relay_fork_with_signals(int *gate)
{
    int ends[2];
    char none;

    if (pipe2(ends, O_CLOEXEC) != 0) {
        return -errno;
    }
    pid_t pid = fork();
    pid = pid < 0 ? -errno : pid;
    for (size_t i = 0; pid > 0 && i < RULES_OF_FRONT; i++) {
        if (is_pending(rules[i].received_signal)) {
            (void)kill(pid, rules[i].received_signal);
        }
    }
    *gate = ends[1];
    if (pid <= 0) {
        (void)close(ends[1]);
        (void)!read(ends[0], &none, 1);
    }
    (void)close(ends[0]);
    return pid;
}

int relay_next_signal(struct relay *r)
{
    struct signalfd_siginfo info;

    if (read(r->fd, &info, sizeof info) != (ssize_t)sizeof info) {
        return 0;
    }
    (void)sigaddset(&r->received_signals, (int)info.ssi_signo);
    return (int)info.ssi_signo;
}

int relay_read_terminating(struct relay *r)
{
    while (relay_next_signal(r) != 0) {
    }
    for (size_t i = 0; i < RULES_ENDING; i++) {
        if (sigismember(&r->received_signals, rules[i].received_signal) == 1) {
            return rules[i].received_signal;
        }
    }
    return 0;
}

static sigset_t signal_set_of_one(int number)
{
    sigset_t one;

    (void)sigemptyset(&one);
    (void)sigaddset(&one, number);
    return one;
}

bool relay_consume_pending(int number)
{
    const sigset_t one = signal_set_of_one(number);

    return sigtimedwait(&one, NULL, &(struct timespec){0}) == number;
}

[[noreturn]] void relay_exit_by_signal(int number)
{
    const sigset_t one = signal_set_of_one(number);

    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0); /* a core would replace that of the program */
    (void)sigaction(number, &usual, NULL);
    (void)raise(number);
    (void)pthread_sigmask(SIG_UNBLOCK, &one, NULL);
    _exit(128 + number); /* the signal does not end the first process of a container */
}

bool relay_has_received(const struct relay *r, int number)
{
    return sigismember(&r->received_signals, number) == 1 || is_pending(number);
}

void relay_exit_if_interrupted(const struct relay *r, int status)
{
    int number = status - 128;

    if ((number == SIGINT || number == SIGQUIT) && relay_has_received(r, number)) {
        relay_exit_by_signal(number);
    }
}
