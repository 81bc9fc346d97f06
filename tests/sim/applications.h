/* applications.h - the applications that the leadership follows. In some seeds they replace the
 * programs of execs.c. Times are true times in microseconds, unless they are mono_ms. */
#ifndef RAFTD_TESTS_SIM_APPLICATIONS_H
#define RAFTD_TESTS_SIM_APPLICATIONS_H

#include "core/health/health.h"
#include "core/node/node.h"

struct sim;
struct sim_host;

enum { /* the numbers of the copies on a host */
       SIM_APPLICATIONS = 3,
       SIM_WORKER = SIM_APPLICATIONS, /* a second copy of the first program */
       SIM_VISITOR,                   /* a program of this host alone, which is no application */
       SIM_EXECS,
};

enum sim_condition {
    SIM_OFF,
    SIM_SOUND,
    SIM_BROKEN, /* it fails at once. A sidecar does so as a standby, too */
    SIM_FRAIL,  /* it fails after some seconds of work */
    SIM_EXITS,  /* with 0, at once */
};

struct sim_application { /* a copy. An exec also uses the sim_exec with its number */
    bool is_installed, has_name;
    uint32_t name; /* its index in applications_names */
    enum sim_condition condition;
    bool restarts;  /* an operator has asked for that */
    bool was_short; /* a sidecar's last run on a leader */
    uint32_t
        check_ms; /* an exec passes its check after so much work, or fails then; 0: it has none */
    mono_ms works_since; /* 0: it does not work */
    struct application app;
    uint64_t stops_at; /* its program; 0: that was not told to stop */
    mono_ms fails_at;  /* if it is frail; 0: it does not work */
};

struct sim_programs { /* of a host */
    struct sim_application copies[SIM_EXECS];
    uint64_t doubted_until[SIM_APPLICATIONS]; /* so long at most, the host may be suspect */
    mono_ms turn_at, led_at;
    uint32_t priority;
    struct sim_verdict {   /* of its last problem scan */
        uint32_t down;     /* a bit for each name with the problem application_down */
        uint32_t unlisted; /* the same for application_unlisted */
        enum health_status health;
    } verdict;
};

struct sim_applications {
    bool has_list;     /* [cluster] applications, */
    uint32_t expected; /* with a bit for each name */
    bool has_priorities, has_checks;
    bool is_scripted; /* no copy changes its condition by itself */
    uint64_t crashed_at[SIM_APPLICATIONS];
    uint64_t still_since;
    raft_term term; /* the last one with a leader */
    uint64_t led_since;
};

/* ---- applications.c: what they do ---- */

extern const char *const applications_names[SIM_APPLICATIONS];

void applications_setup(struct sim *s);
void application_act(struct sim *s, struct sim_host *h, uint64_t number);
enum sim_condition application_any_condition(struct sim *s);
void application_set(struct sim *s, struct sim_host *h, uint64_t number, enum sim_condition to);
/* Returns the bit of a program's name if the program is an application, and otherwise 0. */
uint32_t application_bit(const struct sim *s, const struct sim_application *a);
void applications_host_up(struct sim *s, struct sim_host *h);
void applications_host_down(struct sim_host *h);
void applications_note_turn(struct sim *s, struct sim_host *h);

/* ---- placement.c: invariant 36 ---- */

void placement_scan(struct sim *s, struct sim_host *h); /* and schedules the next scan */
void placement_check_turn(struct sim *s, const struct sim_host *h, const struct node_out *out);
/* These two let the applications stand still: */
void placement_check(struct sim *s);                   /* at the end, beside any lasting faults */
void placement_watch(struct sim *s, uint32_t seconds); /* all the time, on a sound network */

/* ---- rollouts.c ---- */

void rollouts_setup(struct sim *s);
void rollouts_run(struct sim *s);

#endif
