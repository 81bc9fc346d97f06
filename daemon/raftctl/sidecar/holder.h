/* holder.h - talks to raftd for a program that runs only while it holds something: the leadership
 * of this node (leadership.c), or a lock (lock.c).
 *
 * A question asks for a claim: may the program run, and until when? One is open at a time. A stream
 * reports changes, and only says when to ask again. Threads: one. */
#ifndef RAFTD_RAFTCTL_SIDECAR_HOLDER_H
#define RAFTD_RAFTCTL_SIDECAR_HOLDER_H

#include "node/locks/lock_end.h"
#include "raftctl/client/command.h"
#include "supervisor/deadline.h"

struct holder;

struct holder_kind { /* an error of these functions ends the connection */
    int (*ask)(struct holder *h, struct ctl_error *e); /* opens the stream, too, if none is open */
    int (*take)(struct holder *h, const struct admin_reply *reply, enum deadline_verdict *out,
                struct ctl_error *e);
    void (*release)(struct holder *h); /* no process of the program is left */
    void (*orphaned)(void *holder);    /* the same in the guardian (spawn.h); NULL: not possible */
    bool outlasts_connection;
    int lost_code;
    uint64_t retry_ms_max;                      /* between two attempts to connect */
    const char *what, *holds, *lacks, *silence; /* parts of sentences */
};
extern const struct holder_kind holder_of_leadership, holder_of_lock;

struct holder_lock {
    struct blob *name, *value; /* borrowed; NULL: it holds the leadership */
    uint64_t ttl_ms;
    uint64_t lease;     /* 0: none yet */
    uint64_t entered;   /* the revision at which it wrote its key; 0: not yet */
    bool is_asked;      /* to step down */
    bool is_awaited;    /* a step-down waits until the program runs */
    bool runs;          /* the program */
    enum lock_end end;  /* the reason for the release */
    uint32_t linger_ms; /* the longest of the add-ons */
    bool is_replaced;   /* the lock is lost, and the next holder may be starting */
    char cgroup[ADMIN_CGROUP_MAX +
                1]; /* has raftctl and all processes of the program; "": none has */
};

struct holder { /* the caller sets the first five fields */
    const struct holder_kind *kind;
    struct ctl *ctl;              /* ctl->client is the connection; borrowed */
    const struct invocation *inv; /* borrowed */
    struct holder_lock lock;
    struct deadline deadline;
    uint64_t hold_id, watch_id; /* of the open question, and of the stream or 0 */
    uint64_t term;              /* in the last answer */
    uint32_t node;              /* 0: no answer yet */
    char cluster_id[64];
    uint32_t leader;  /* 0: none is known */
    bool has_to_wait; /* raftd has answered no */
    bool is_taken;    /* its last answer named another holder, or another node as the leader */
    uint64_t other_fence, other_since; /* the last other holder, and when it was first seen; or 0 */
    char where[1024];                  /* the reason, as part of a sentence; "": none yet */
};

/* Errors that may be gone at the next attempt. */
bool holder_may_pass(int code);

int holder_open(struct holder *h, struct ctl_error *e); /* returns as client_open() */

/* Call it when ctl->client is readable, and at deadline_due(). It takes all replies, and sends
 * the next question if it is due. *out is not DEADLINE_NONE if there was an answer that matters,
 * even after an error. 0, or why the connection ended or was refused. */
int holder_turn(struct holder *h, enum deadline_verdict *out, struct ctl_error *e);

/* Tell raftd that the program has stopped, or will not start. Closes the connection. */
void holder_release(struct holder *h);

/* The program runs. raftd hears of it if a step-down waits for that. */
void lock_set_running(struct holder *h);

/* Leave the line. The next question enters it again. */
void lock_leave(struct holder *h);

/* Add the lock to RAFTD_HELD, so that a raftctl inside the program does not wait for it. False: errno
 * says why it failed. */
bool lock_pass_down(const struct holder *h);

/* ---- For the kinds. Each returns 0, -RD_ETIMEOUT, or another error of raftd or the connection ---- */

int holder_send(struct holder *h, struct admin_request *request, uint64_t *id, struct ctl_error *e);
int holder_take_next(struct holder *h, uint64_t deadline, enum deadline_verdict *out,
                     struct ctl_error *e);
/* Sends a request and waits for its reply. Other replies are dropped. */
int holder_call(struct holder *h, struct admin_request *request, uint64_t deadline,
                struct ctl_error *e);

/* Takes an answer that says yes or no in this field. */
enum deadline_verdict holder_claim(struct holder *h, const json_t *claim, const char *field);

#endif
