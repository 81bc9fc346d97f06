/* truth.h - a simulation of its own, which holds the list of problems against the clients of two
 * services: invariant 38.
 *
 * All settings are the defaults of the product, because the rule counts in seconds. A sidecar is
 * one of applications.c. Each other copy runs the product's supervisor (copies.h) and its plan of
 * checks. Times are true times. */
#ifndef RAFTD_TESTS_SIM_TRUTH_H
#define RAFTD_TESTS_SIM_TRUTH_H

#include "copies.h"
#include "supervisor/rules/check_plan.h"

enum { TRUTH_SERVICES = 2, TRUTH_HOSTS_MAX = 5 };

#define SECONDS(n) ((sim_us)(n) * 1000000)
#define RESTART_US SECONDS(1) /* as in the shipped units */
#define SLOW_START_US SECONDS(30)
#define TRUTH_LIMIT_US SECONDS(15)

struct way { /* to run a service */
    const char *words;
    const struct claim_kind *kind; /* NULL: a sidecar */
    bool has_check;
    bool has_file;  /* of a lock. Without one, it is a service's only if it is listed */
    bool stays;     /* its lock has no command, so raftctl outlasts a failure */
    bool is_daemon; /* it runs on each host, and the lock moves only its address */
};

enum condition {
    CONDITION_SOUND,
    CONDITION_CRASHES, /* within a second, and before it answers */
    CONDITION_SICK,    /* it gives no answers, and its check fails */
    CONDITION_HANGS,   /* it gives no answers, and its check runs out of time */
    CONDITION_SLOW,    /* it answers SLOW_START_US after each start */
    CONDITION_STOPPED, /* by an operator */
    CONDITION_UNKEPT,  /* its raftctl is frozen */
};

struct program { /* a service on one host */
    struct service *service;
    struct sim_host *host;
    struct copy *copy; /* NULL: it is a sidecar */
    enum condition condition;
    bool is_off; /* its host is */
    sim_us started_at, ready_at, dies_at;
    struct check_plan plan;
    sim_us check_ends_at; /* SIM_NEVER: no check runs */
    bool check_passes;
    uint32_t failing_ms; /* as measured when its check last counted as failed */
};

struct service {
    struct sim *sim;
    const char *name;
    uint32_t number;
    const struct way *way;
    bool is_listed;
    struct program programs[TRUTH_HOSTS_MAX];

    bool has_trouble;   /* of its own */
    sim_us failed_at;   /* last; 0: not since its last answer */
    sim_us answered_at; /* last */
    sim_us owed_since;  /* it has had no answer and no excuse since then */
    sim_us unwell_at;   /* the last moment that may be called critical */
    bool was_moved;     /* by raftd itself, and it has not been up since */
    bool is_counted;    /* its present outage, in the statistics */
};

struct witness { /* what one member says */
    uint64_t life;
    struct scan_result seen; /* at its last look */
    sim_us started_at, looks_at;
    sim_us unled_at; /* the last moment at which it may have lacked a usable leader */
};

struct truth {
    struct sim *sim;
    struct service services[TRUTH_SERVICES];
    struct witness witnesses[TRUTH_HOSTS_MAX];
    struct application_list listed_locks; /* [cluster] locks */
    uint32_t faulty;                      /* a bit for each host that is dead or cut off */
    sim_us faulty_at;                     /* the last moment at which a host was faulty */
    raft_term term;                       /* of the last leader */
    bool is_planned;                      /* nothing is critical during this work */
};

#define SERVICE_EACH(v, t)                                                                         \
    for (struct service * (v) = (t)->services; (v) < (t)->services + TRUTH_SERVICES; (v)++)
#define PROGRAM_EACH(p, v)                                                                         \
    for (typeof (&*(v)->programs)(p) = (v)->programs; (p) < (v)->programs + (v)->sim->knobs.hosts; \
         (p)++)

/* ---- truth.c: what happens ---- */

void truth_setup(struct sim *s);
void truth_run(struct sim *s);

/* ---- truth_programs.c: what a program does ---- */

void program_install(struct service *v, struct sim_host *h);
void program_set(struct program *p, enum condition to);
void program_kill(struct program *p);
void program_lose_power(struct program *p);
bool program_answers(const struct program *p);
bool program_is_active(const struct program *p);   /* it runs under a claim */
bool program_is_starting(const struct program *p); /* and has not used up its --check-start */
bool program_ails_unseen(const struct program *p); /* its check has not failed often enough yet */

/* For copies.c and copy_links.c: */
bool program_is_wanted(const struct program *p); /* systemd starts its raftctl */
struct supervisor_settings program_settings(const struct program *p);
void program_begin_turn(struct program *p);
void program_start(struct program *p, uint32_t resource);
/* False: this resource has nothing to report. */
bool program_report(struct program *p, uint32_t resource, struct supervisor_event *out);
sim_us program_time_to_stop(const struct program *p, const struct part *part);
enum release_cause program_ending(const struct program *p);
void program_note_step(struct program *p);          /* of its supervisor */
uint32_t program_start_ms(const struct program *p); /* for `hold`; 0: it is not starting */
/* Returns the facts that raftctl reports with this request. */
struct instance_facts program_facts(const struct program *p, const struct raftd_query *q);
bool program_is_privileged(const struct program *p);
void program_fill(const struct program *p, const struct raftd_query *q, struct admin_request *r);

/* ---- truth_verdict.c: invariant 38 ---- */

void verdict_run(struct truth *t, sim_us duration); /* the simulation, under that check */
void verdict_note_fault(struct truth *t);           /* of a host, which may cause an election */

#endif
