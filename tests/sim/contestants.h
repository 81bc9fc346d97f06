/* contestants.h - clients of a lock, and the engines (daemon/core/call) that run their calls. */
#ifndef RAFTD_TESTS_SIM_CONTESTANTS_H
#define RAFTD_TESTS_SIM_CONTESTANTS_H

#include "core/call/calls.h"
#include "sim.h"

enum { SIM_ATTEMPTS = 12 };

struct attempt {           /* one call on one host. It may outlast its client */
    struct sim_host *host; /* NULL: the slot is free */
    struct call *call;
    uint64_t token; /* of the call */
    uint64_t lease;
    uint64_t op;       /* its last request to the node; SIM_NEVER: none */
    uint64_t entry;    /* the one that puts its key; SIM_NEVER: none */
    int code;          /* of the last answer */
    bool is_confirmed; /* the last answer says that the lease has time left */
    mono_ms renewed_at;

    bool resigns;
    uint64_t fence;                           /* that it resigns; 0: any */
    uint64_t ttl_ms;                          /* of its new lease; 0: the client knows the lease */
    mono_ms wait_ends;                        /* UINT64_MAX: never */
    uint64_t (*fence_of)(const void *answer); /* NULL: the answer has none */
    bool is_abandoned; /* its client has disconnected. The host notices that later */
    bool is_over;      /* the sink has got the end */
    bool may_stay;     /* its key and its lease may outlast the call */
    raft_index looked_at;
};

struct win {
    raft_index index; /* that the host had applied */
    uint64_t fence;   /* 0: none */
};

struct sim_contest {
    struct attempt attempts[SIM_ATTEMPTS];
    struct win wins[SIM_LEASE_IDS + 1]; /* the last one of each client */
};

/* ---- contestants.c ---- */

void contestants_setup(struct sim *s);
void contestant_act(struct sim *s, uint64_t lease);
void contestant_line_up(struct sim *s, struct sim_host *h, uint64_t lease); /* with a new lease */
void contestants_committed(struct sim *s, const struct sim_op *op);
void contestant_check_call(struct sim *s, struct attempt *a);      /* after each turn */
void contestant_check_end(struct sim *s, const struct attempt *a); /* its call was freed */
bool contestants_wait(const struct sim *s);                        /* on a member */

/* ---- sickness.c ---- */

/* In some simulations, after all leases have ended. True: the cluster has to recover again. */
bool sickness_run(struct sim *s);

/* ---- sim.c ---- */

/* True: the goal, which may be NULL, was reached before `until`. */
bool sim_run_until(struct sim *s, sim_us until, bool (*goal)(struct sim *s));

/* ---- engines.c. Without contestants a host has no engine, and these do nothing ---- */

void engine_start(struct sim *s, struct sim_host *h);
void engine_stop(struct sim *s, struct sim_host *h); /* before node_free() */
void engine_ask(struct sim *s, struct sim_host *h);  /* before node_end_turn() */
void engine_answer(struct sim *s, struct sim_host *h, struct node_answer *answer);
void engine_run(struct sim *s, struct sim_host *h); /* after node_out_clear() */
mono_ms engine_due(const struct sim_host *h);
void engine_drain(struct sim_host *h);
bool engine_is_drained(const struct sim *s, const struct sim_host *h);

#endif
