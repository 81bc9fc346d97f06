/* shared_read.h - lets unprivileged clients wait until this node's state is known to be current.
 *
 * All waiting clients share one linearizable read, which begins after they have arrived. So any
 * number of them costs the cluster one read at a time. Each caller limits the number of its own
 * clients.
 *
 * Threads: loop thread only. */
#ifndef RAFTD_RAFTD_SERVER_SHARED_READ_H
#define RAFTD_RAFTD_SERVER_SHARED_READ_H

#include "core/call/calls.h"

enum {
    /* Longer than an election with the default timeouts, and shorter than the 2 s for which HAProxy
     * waits by default. */
    SHARED_READ_TIMEOUT_MS = 1200,
    SHARED_READ_ANSWERS_MAX = 64, /* per turn */
};

/* Called when a client's wait has ended. `unconfirmed` is NULL if the state has every change that
 * was committed before shared_read_add_waiter(), and otherwise says why that is unconfirmed. */
typedef void shared_read_cb(void *server, void *client, const char *unconfirmed);

struct shared_read { /* set up by shared_read_init() */
    struct frontend *frontend;
    void *server;
    STAILQ_HEAD(, shared_read_waiter) waiters;
    uint64_t wanted_seq, last_begun_seq, last_ended_seq,
        last_succeeded_seq;   /* sequence numbers of reads */
    const char *failure_text; /* why the last failed read has failed */
};

void shared_read_init(struct shared_read *c, struct frontend *frontend, void *server);
/* Frees the waiters without calling their callbacks. Call it after calls_done(). */
void shared_read_done(struct shared_read *c);
void shared_read_add_waiter(struct shared_read *c, shared_read_cb *cb, void *client);

/* Starts a linearizable read if a client needs one and none is running. Call it before
 * calls_submit_requests(). */
void shared_read_start(struct shared_read *c);
/* Calls the callbacks of the clients whose read has ended or timed out. */
void shared_read_answer(struct shared_read *c);
/* Returns when a read has to start or a client has to be answered, or UINT64_MAX. */
mono_ms shared_read_due(const struct shared_read *c);

#endif
