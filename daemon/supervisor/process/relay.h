/* relay.h - the signals that `raftctl exec` receives and passes on to the program it runs.
 *
 * relay_open() and relay_catch_all() block them. A blocked signal waits until relay_next_signal()
 * reads it from a descriptor, so it is not lost. relay_rule() says what the program gets for it. A
 * signal that was ignored when raftctl started stays ignored.
 *
 * On a terminal the program is in raftctl's process group. A shell then expects that ^Z stops its
 * child, and a stopped process renews no lease. So raftctl splits in two:
 *
 *      shell ── front ──(signals)── keeper ── guardian ── program
 *
 * The front only waits, and stops and continues with the job. The keeper does raftctl's work, and
 * is killed when the front ends. A signal that both get was sent to the whole group, so the program
 * has it already. Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROCESS_RELAY_H
#define RAFTD_SUPERVISOR_PROCESS_RELAY_H

#include <signal.h>
#include <sys/types.h>

struct relay {
    int fd;                         /* readable when relay_next_signal() has a signal */
    sigset_t original_mask;         /* the signal mask before relay_open() */
    sigset_t received_signals;      /* relay_next_signal() has returned these */
    sigset_t dropped_while_waiting; /* these are dropped until relay_catch_all() */
};

/* Returns the set of signals that end raftctl: HUP, INT, QUIT and TERM, unless they are ignored. */
sigset_t relay_terminating_signals(void);
bool relay_is_terminating_signal(int number);
/* Begins to catch the signals that end raftctl. For a waiting service, signals that only ask for a
 * reload are dropped. Returns 0, or -errno. */
int relay_open(struct relay *r, bool is_service);
/* Begins to catch all signals that are forwarded, because a program is about to run. */
void relay_catch_all(struct relay *r);

/* Forks raftctl into a front process for the shell's job control, and a keeper that does the work.
 * Call it after relay_catch_all(). Returns 0 in the keeper, or -errno if the fork fails. The front
 * closes `keepers_fd`, and ends as the keeper does. */
int relay_fork_for_job_control(struct relay *r, int keepers_fd);

/* Like fork(), for a caller whose signals are blocked, but returns -errno on failure. The child
 * also gets the signals that are pending now, so it misses none that was sent to the process group.
 * The child waits until the parent has closed *gate. */
pid_t relay_fork_with_signals(int *gate);

/* Returns the next signal that was caught, or 0 if there is none. */
int relay_next_signal(struct relay *r);
/* Reads all caught signals. Returns a signal that ends raftctl, even if it was read earlier, or 0
 * if none has come. */
int relay_read_terminating(struct relay *r);
/* Consumes this blocked signal, and returns false if it is not pending. In the keeper, true means
 * that the signal from relay_next_signal() was sent to both the front and the keeper. */
bool relay_consume_pending(int number);

/* Returns true if raftctl has received this signal, even if it is still pending. */
bool relay_has_received(const struct relay *r, int number);

/* When raftctl gets the signal `number`, the program gets `forwarded_signal` and, unless it is 0,
 * `follow_up_signal`. */
struct relay_rule {
    int received_signal, forwarded_signal, follow_up_signal;
};
const struct relay_rule *
relay_rule(int number); /* never NULL for what relay_next_signal() returned */

/* Ends raftctl in the same way as the signal would have. */
[[noreturn]] void relay_exit_by_signal(int number);
/* Ends raftctl by SIGINT or SIGQUIT if the exit status says that this signal ended the program, and
 * raftctl got it, too. A shell aborts its script only if its child was killed by the signal. */
void relay_exit_if_interrupted(const struct relay *r, int status);

#endif
