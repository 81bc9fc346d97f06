/* aide.h - a child of raftctl that does work which may block, so that it cannot delay a renewal.
 *
 * The two exchange messages over a socket. The aide ends when raftctl closes that, or dies. It has a
 * session of its own, so signals from the terminal do not reach it. Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROCESS_AIDE_H
#define RAFTD_SUPERVISOR_PROCESS_AIDE_H

#include "supervisor/process/spawn.h"

enum { AIDE_SOCKET = 3 }; /* in the aide. Of raftctl's other descriptors, only stderr stays */

struct aide {
    pid_t pid; /* 0: there is none */
    int socket;
};

/* `run` calls spawn_rename() when it has copied what it needs. All signals are blocked there. 0, or
 * -errno. */
int aide_start(struct aide *a, void (*run)(void *arg), void *arg);
void aide_send(const struct aide *a, const void *message, size_t size); /* never waits */
/* 1: a message; 0: none at the moment; -EPIPE: the aide has ended. */
int aide_next(const struct aide *a, void *message, size_t size);
void aide_dismiss(const struct aide *a); /* it finishes, and ends */
void aide_end(struct aide *a);           /* kills and reaps it, if there is one */

#endif
