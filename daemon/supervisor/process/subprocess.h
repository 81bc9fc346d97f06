/* subprocess.h - a child of raftctl that does work which may block, so that it cannot delay a
 * renewal.
 *
 * The two exchange messages over a socket. The subprocess ends when raftctl closes that, or dies.
 * It has a session of its own, so signals from the terminal do not reach it. Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROCESS_SUBPROCESS_H
#define RAFTD_SUPERVISOR_PROCESS_SUBPROCESS_H

#include "supervisor/process/spawn.h"

enum {
    SUBPROCESS_SOCKET = 3
}; /* in the subprocess. Of raftctl's other descriptors, only stderr stays */

struct subprocess {
    pid_t pid; /* 0 if there is no subprocess */
    int socket;
};

/* Forks a subprocess that calls `run` with all signals blocked. `run` calls spawn_set_title()
 * when it has copied what it needs. Returns 0, or -errno. */
int subprocess_start(struct subprocess *a, void (*run)(void *arg), void *arg);
void subprocess_send(const struct subprocess *a, const void *message,
                     size_t size); /* never waits */
/* Receives the subprocess's next message without blocking. Returns 1 for a message, 0 if there is
 * none now, or -EPIPE if the subprocess has ended. */
int subprocess_receive(const struct subprocess *a, void *message, size_t size);
void subprocess_ask_to_exit(const struct subprocess *a); /* asks it to finish its work and exit */
void subprocess_kill_and_reap(struct subprocess *a);     /* kills and reaps it, if there is one */

#endif
