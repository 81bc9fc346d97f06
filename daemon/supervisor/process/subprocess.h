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
    pid_t pid; /* 0: there is none */
    int socket;
};

/* `run` calls spawn_rename() when it has copied what it needs. All signals are blocked there. 0, or
 * -errno. */
int subprocess_start(struct subprocess *a, void (*run)(void *arg), void *arg);
void subprocess_send(const struct subprocess *a, const void *message,
                     size_t size); /* never waits */
/* 1: a message; 0: none at the moment; -EPIPE: the subprocess has ended. */
int subprocess_next(const struct subprocess *a, void *message, size_t size);
void subprocess_dismiss(const struct subprocess *a); /* it finishes, and ends */
void subprocess_end(struct subprocess *a);           /* kills and reaps it, if there is one */

#endif
