/* copies.h - copies of two applications, beside the clients of an outage: one under `raftctl lock`,
 * and one under `raftctl exec`. Each copy runs the product's supervisor. Its resources, their
 * enforcers and its link are simulated. Invariant 32. */
#ifndef RAFTD_TESTS_SIM_COPIES_H
#define RAFTD_TESTS_SIM_COPIES_H

#include "core/native/native.h"
#include "outage.h"
#include "supervisor/rules/supervisor.h"

enum { COPIES_UNDER_LOCK = 3, COPY_PARCELS = 64, COPY_CALLS = 8, COPY_PARTS = 3 };

struct parcel { /* on a link */
    sim_us at;
    struct raftd_query query;
    struct supervisor_event event;
    char cluster_id[40];
    uint32_t recoveries; /* when it was sent */
};

struct parcels { /* first in, first out */
    struct parcel items[COPY_PARCELS];
    uint32_t first, count;
};

struct copy_call {
    struct copy *copy;
    struct call *call; /* NULL: it is free */
    uint64_t link;     /* 0: its answer is not needed */
    enum query_type to;
};

struct part { /* a resource, as it is in truth. It is up until `kill_at` or `ends_at` */
    sim_us term_at, kill_at; /* of its enforcer */
    sim_us ends_at;
    sim_us up_at; /* when it reports that; SIM_NEVER: it has */
    bool is_stopped;
};

struct copy {
    struct sim *sim;
    struct sim_host *host;
    const struct claim_kind *kind;
    const char *name;        /* of its lock. An exec has it as its --name only with a program */
    uint32_t note_flags;     /* that its options give */
    struct program *program; /* truth.h; NULL: its resources act at random */
    sim_us wake_at, frozen_until;
    sim_us starts_at; /* SIM_NEVER: raftctl or its guardian runs */
    struct supervisor supervisor, guardian;
    bool has_guardian;
    struct part parts[COPY_PARTS];
    bool fails_check;
    raft_id preferred; /* 0: none */
    uint32_t won_in;   /* the number of recoveries before its last claim */

    uint64_t link, life; /* the number of its connection, or 0; and of the host then */
    struct parcels requests, events;
    struct copy_call calls[COPY_CALLS];
    bool watches, saw_claim, saw_offer; /* the stream of `watch` */
    struct application app;             /* of an exec with a name, as raftd has it */
    uint64_t app_link, app_life;        /* on which it was announced */
    struct raftd_query tie;             /* the last request for its lease that raftd has got */
    sim_us tie_ends_at;                 /* raftd then revokes that lease; SIM_NEVER: it does not */
};

struct start { /* of a program */
    uint64_t fence;
    uint32_t won_in;
    sim_us at;
};

struct pauser { /* the operator of `raftctl pause` and `resume`, with one request at a time */
    struct sim *sim;
    struct call *call; /* NULL: none is open */
    bool resumes, stops;
    bool may_end;        /* a `resume` has failed, and may still take effect */
    bool is_settled;     /* a `pause` has been answered, */
    raft_id member;      /* with this member, */
    uint32_t recoveries; /* and was sent after so many */
};

struct copies {
    struct copy all[COPIES_UNDER_LOCK + SIM_HOSTS_USUAL];
    uint32_t count;
    struct start begun[2]; /* the last one under the leadership, and under the lock */
    uint64_t hand_overs;
    struct pauser pauser;
};

/* ---- copies.c ---- */

void copies_setup(struct sim *s);
struct copy *copy_add(struct sim *s, struct sim_host *h, const struct claim_kind *kind);
void copy_act(struct sim *s, uint64_t number);
mono_ms copy_clock(const struct copy *c);
void copy_tell(struct copy *c, const struct supervisor_event *event);
void copy_end(struct copy *c); /* its raftctl ends, and is started again */
void copies_hand_over(struct sim *s, struct sim_host *h);
void copies_disturb(struct sim *s);
bool copies_have_begun(const struct sim *s, sim_us since); /* of both applications */

/* ---- copy_links.c ---- */

void copy_wake(struct copy *c, sim_us at);
void copy_connect(struct copy *c);
void copy_disconnect(struct copy *c);
void copy_send(struct copy *c, const struct raftd_query *query);
void copy_serve(struct copy *c); /* raftd's part: it takes the requests that have arrived */
/* NULL: no event has arrived. It is valid until the next call. */
const struct parcel *copy_receive(struct copy *c);
/* An operator moves the lock to the host of this copy, or evicts the holder. */
void copy_operate(struct copy *c, enum native_op op);

/* ---- copy_pauses.c ---- */

void copy_pause(struct copy *c); /* the operator pauses or resumes the lock, through its host */
/* Asks again until a pause is settled, as raftctl does. When the faults are over, resumes. */
void copy_tend_pause(struct copy *c);
void copy_check_pause(const struct copy *c); /* it starts a resource */

#endif
