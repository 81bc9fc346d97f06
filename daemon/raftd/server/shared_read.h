/* shared_read.h - lets clients without rights wait until this node's state is known to be current.
 *
 * All waiting clients share one linearizable read, which begins after they have come. So any number
 * of them costs the cluster one read at a time. Each user bounds the number of its own clients.
 *
 * Threads: loop thread only. */
#ifndef RAFTD_RAFTD_SERVER_SHARED_READ_H
#define RAFTD_RAFTD_SERVER_SHARED_READ_H

#include "core/call/calls.h"

enum {
    /* Longer than an election with the default timeouts, and shorter than the 2 s for which HAProxy
     * waits by default. */
    SHARED_READ_PATIENCE_MS = 1200,
    SHARED_READ_ANSWERS_MAX = 64, /* per turn */
};

/* `doubt` is NULL if the state has every change that was committed before shared_read_wait().
 * Otherwise it says why that is not known. */
typedef void shared_read_cb(void *server, void *client, const char *doubt);

struct shared_read { /* shared_read_init() */
    struct entrance *entrance;
    void *server;
    STAILQ_HEAD(, shared_read_waiter) waiters;
    uint64_t wanted, begun, ended, succeeded; /* numbers of reads */
    const char *failure;                      /* of the last read that has failed */
};

void shared_read_init(struct shared_read *c, struct entrance *entrance, void *server);
void shared_read_done(struct shared_read *c); /* after calls_done(). It calls no callback */
void shared_read_wait(struct shared_read *c, shared_read_cb *cb, void *client);

void shared_read_ask(struct shared_read *c);          /* before calls_ask() */
void shared_read_answer(struct shared_read *c);       /* calls the callbacks that are due */
mono_ms shared_read_due(const struct shared_read *c); /* UINT64_MAX: no time is set */

#endif
