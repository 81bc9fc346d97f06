/* expiry.h - when a leader revokes a key lease: the model of its timers and of each host's
 * stopwatches. */
#ifndef RAFTD_TESTS_SIM_EXPIRY_H
#define RAFTD_TESTS_SIM_EXPIRY_H

#include "core/node/node.h"

enum { SIM_LEASE_IDS = 3 }; /* from 1 */

struct sim;
struct sim_host;
struct sim_members;

/* When a leader may revoke a key lease. Times are as sim_expiry.ran. */
struct sim_timer {
    raft_index granted; /* 0: the leader has no lease with this id */
    mono_ms ttl_ms;
    mono_ms earliest, latest;
    bool is_asked;   /* a keepalive may wait for its proof */
    bool is_revoked; /* the revocation was proposed */
};

struct sim_stopwatch {
    raft_index since; /* the announcement; 0: it does not run */
    mono_ms at;       /* as sim_expiry.led */
};

struct sim_reading {    /* the logged time of a stopwatch */
    raft_index granted; /* of its lease; 0: there is none */
    mono_ms idle, at;   /* it showed `idle` when sim_expiry.led was `at` */
};

struct sim_noop { /* what a committed entry does to the stopwatches */
    bool starts;
    uint8_t clears;   /* a bit for each id */
    raft_index as_of; /* 0: it has no readings */
    mono_ms idle[SIM_LEASE_IDS + 1];
};

struct sim_expiry {     /* of one process */
    mono_ms turn_at;    /* its clock at the last turn */
    mono_ms ran;        /* its clock without the pauses */
    mono_ms held_until; /* it need not propose a revocation before */
    raft_term term;     /* that it leads, and of which it has applied an entry; 0: none */
    raft_index members; /* the membership in force when the turn began */
    bool waited;        /* for a proof, when the turn began */
    struct sim_timer timers[SIM_LEASE_IDS + 1];
    mono_ms led;         /* its clock while it knew a leader */
    raft_index watched;  /* its stopwatches are as of this entry */
    raft_index snapshot; /* the last one that it has installed */
    struct sim_stopwatch stopwatches[SIM_LEASE_IDS + 1];
    struct sim_reading readings[SIM_LEASE_IDS + 1];
    mono_ms began, read_at; /* as `ran`: its term, and its last entry with readings */
    bool was_free;          /* nothing kept it from logging, at the end of the last turn */
};

void expiry_host_up(const struct sim *s, struct sim_host *h); /* it has restored its data */
void expiry_turn_begins(const struct sim *s, struct sim_host *h);
void expiry_keepalive(struct sim_host *h, uint64_t id); /* a client gives it to `h` */
void expiry_hears(struct sim *s, struct sim_host *h, raft_id from, const struct peer_leases *m);
/* Checks the entries that `h` proposed in this turn. `before`: its membership when the turn began. */
void expiry_proposals(struct sim *s, struct sim_host *h, const struct raft_view *v);
void expiry_turn(struct sim *s, struct sim_host *h, const struct node_out *out);
struct sim_noop expiry_read_noop(const struct raft_entry *e);

#endif
