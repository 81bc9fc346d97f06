/* certainty.h - lets clients without rights wait until this node's state is known to be current.
 *
 * All waiting clients share one linearizable read, which begins after they have come. So any number
 * of them costs the cluster one read at a time. Each user bounds the number of its own clients.
 *
 * Threads: loop thread only. */
#ifndef RAFTD_RAFTD_SERVER_CERTAINTY_H
#define RAFTD_RAFTD_SERVER_CERTAINTY_H

#include "call/calls.h"

enum {
    /* Longer than an election with the default timeouts, and shorter than the 2 s for which HAProxy
     * waits by default. */
    CERTAINTY_PATIENCE_MS = 1200,
    CERTAINTY_ANSWERS_MAX = 64, /* per turn */
};

/* `doubt` is NULL if the state has every change that was committed before certainty_wait().
 * Otherwise it says why that is not known. */
typedef void certainty_cb(void *server, void *client, const char *doubt);

struct certainty { /* certainty_init() */
    struct entrance *entrance;
    void *server;
    STAILQ_HEAD(, certainty_waiter) waiters;
    uint64_t wanted, begun, ended, succeeded; /* numbers of reads */
    char failure[NODE_MESSAGE_SIZE];          /* of the last read that has failed */
};

void certainty_init(struct certainty *c, struct entrance *entrance, void *server);
void certainty_done(struct certainty *c); /* after calls_done(). It calls no callback */
void certainty_wait(struct certainty *c, certainty_cb *cb, void *client);

void certainty_ask(struct certainty *c);          /* before calls_ask() */
void certainty_answer(struct certainty *c);       /* calls the callbacks that are due */
mono_ms certainty_due(const struct certainty *c); /* UINT64_MAX: no time is set */

#endif
