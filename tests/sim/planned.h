/* planned.h - a simulation of its own, in which an operator does planned work beside faults that
 * stand still: invariant 35.
 *
 * Each command decides with raftctl/maintain/rules, on what its node knows. No member has a lock.
 * So no service delays a maintenance, and the permit alone keeps two stops apart. */
#ifndef RAFTD_TESTS_SIM_PLANNED_H
#define RAFTD_TESTS_SIM_PLANNED_H

#include "client/cluster_view.h"
#include "raftctl/maintain/rules/maintenance.h"
#include "raftctl/maintain/rules/removal.h"
#include "sim.h"

struct site;
typedef void site_fn(struct site *site);

struct planned_command { /* a process of raftctl */
    site_fn *next;       /* NULL: there is none */
    sim_us wakes_at;
    uint64_t op;     /* it also waits for the answer to this one; SIM_NEVER: none */
    site_fn *decide; /* after each look */
    struct maintenance m;
    struct maintenance_facts facts;
    struct permit permit;
    uint64_t revision; /* of its key; 0: that is absent */
    raft_index trial;
    sim_us doubt_ends, moves_end, late_at, signal_at;
};

struct planned_removal { /* the last command that has taken a voter out */
    bool is_open;        /* it has not finished, so a script repeats it */
    struct removal m;
    struct removal_facts facts;
    struct cluster_view view; /* the last one */
    bool has_intent;          /* one of its runs has begun to add the newcomer */
    uint32_t acts;            /* since its last pause */
    bool is_asked;            /* a holder with units on that member, to stop */
    sim_us stops_at;          /* that holder */
    sim_us drain_ends;        /* unless it is renewed; 0: the member is not drained */
};

enum work_phase { WORK_NONE, WORK_AHEAD, WORK_STOPPING, WORK_DOWN, WORK_PHASES };

struct site { /* what a host has beside its node */
    struct sim *sim;
    struct sim_host *host;
    uint64_t life; /* the last start of its node that was noticed */
    bool is_faulty;
    struct {
        enum work_phase phase;
        sim_us ends_at; /* the phase */
        bool reboots;
    } work;
    struct {
        bool exists, is_of_earlier_boot;
        struct maintenance m;
    } record;
    struct planned_command command;
    struct planned_removal removal;
};

/* ---- planned.c ---- */

void planned_setup(struct sim *s);
void planned_run(struct sim *s);
sim_us planned_soon(struct sim *s, double timeouts); /* a random time within so many T */

/* ---- planned_faults.c ---- */

/* False: the cluster cannot write with these faults. */
bool faults_choose(struct sim *s, struct site *sites);

/* ---- planned_work.c: a member stops, and starts again ---- */

void work_begin(struct site *site, bool reboots);
void work_go_on(struct site *site);
bool work_can_write(struct sim *s);    /* the cluster, with the members that are up now */
void work_check_quorum(struct sim *s); /* it has to */

/* ---- planned_commands.c ---- */

void command_maintain(struct site *site);
void command_undrain(struct site *site);
void command_go_on(struct site *site);
void command_await(struct site *site, uint64_t op, site_fn *next);
/* These two are about the operation that the command has awaited. */
bool command_has_succeeded(const struct site *site);
bool command_is_still_up(const struct site *site);

/* ---- planned_removals.c ---- */

void command_take_out(struct site *site, struct removal m); /* set its step and its members */
void command_repeat_removal(struct site *site);

/* ---- planned_requests.c. The node is up. Those with a number return that of their operation
 * ---- */

sim_us request_patience(const struct sim *s);
bool request_is_taken(const struct site *site); /* the node is up, and does not stop */
uint64_t request_read(struct site *site);
uint64_t request_status(struct site *site);
/* These two need the revision of the command's last look. */
uint64_t request_permit(struct site *site);
uint64_t request_return(struct site *site);
uint64_t request_delete_all(struct site *site);
void request_drained(struct site *site, bool is_drained);
/* What raftctl decodes of `status`, as far as the quorum depends on it. */
void request_view(const struct site *site, struct cluster_view *out);
/* Of the permit that the command has read. */
enum permit_ownership request_whose(const struct site *site);

#endif
