/* relay.h - the signals that `raftctl exec` receives and passes on to the program it runs.
 *
 * relay_open() and relay_widen() block them. A blocked signal waits until relay_next() reads it
 * from a descriptor, so it is not lost. relay_rule() says what the program gets for it. A signal
 * that was ignored when raftctl started stays ignored.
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
    int fd;        /* readable: relay_next() has a signal */
    sigset_t mask; /* the signal mask before relay_open() */
    sigset_t seen; /* relay_next() has returned these */
    sigset_t idle; /* these are dropped until relay_widen() */
};

/* The signals that end raftctl: HUP, INT, QUIT and TERM, unless they are ignored. */
sigset_t relay_ending(void);
bool relay_is_ending(int number);
/* Catch them. A service that waits is only ended by those that mean "stop". 0, or -errno. */
int relay_open(struct relay *r, bool is_service);
/* Catch the others, too, because now a program runs that they can be passed on to. */
void relay_widen(struct relay *r);

/* After relay_widen(). Returns in the keeper, with 0, and the front ends as the keeper does. The
 * front closes `keepers_fd`. -errno: there is no keeper. */
int relay_split(struct relay *r, int keepers_fd);

/* fork(), while signals are blocked. The child also gets those that are pending now, so it misses none
 * that was sent to the process group. It waits until the parent has closed *gate. Returns -errno if
 * it fails. */
pid_t relay_fork(int *gate);

/* The next signal; 0: none. */
int relay_next(struct relay *r);
/* Reads all signals. Returns one that ends raftctl, even if it has come earlier; 0: none has. */
int relay_next_ending(struct relay *r);
/* Remove this blocked signal. False: it is not pending. In the keeper, true means that the signal of
 * relay_next() was sent to both processes. */
bool relay_take(int number);

/* Has raftctl got this signal? It may still be pending. */
bool relay_has_got(const struct relay *r, int number);

/* When raftctl gets the signal `number`, the program gets `first` and, unless it is 0, `then`. */
struct relay_rule {
    int number, first, then;
};
const struct relay_rule *relay_rule(int number); /* never NULL for what relay_next() returned */

/* End raftctl in the same way as the signal would have. */
[[noreturn]] void relay_end_by(int number);
/* Do so if the program's exit status says that ^C or ^\ ended it, and raftctl got that signal, too. A
 * shell ends its script only if its child was killed by the signal. */
void relay_end_if_interrupted(const struct relay *r, int status);

#endif
