/* applications.h - the applications that the leadership follows. In some seeds they replace the
 * programs of execs.c. Times are true times, in microseconds. */
#ifndef RAFTD_TESTS_SIM_APPLICATIONS_H
#define RAFTD_TESTS_SIM_APPLICATIONS_H

#include "core/node/node.h"

struct sim;
struct sim_host;

struct sim_application { /* An exec also uses the sim_exec with its number */
    bool is_installed;
    enum { SIM_SOUND, SIM_OFF, SIM_BROKEN, SIM_CONDITIONS } condition;
    struct application app;
    uint64_t stops_at; /* its program; 0: that was not told to stop */
    bool has_finished;
};

struct sim_applications {
    bool stand_still;
    uint64_t still_since;
    raft_term term; /* the last one with a leader */
    uint64_t led_since;
};

void applications_setup(struct sim *s);
void application_act(struct sim *s, struct sim_host *h, uint64_t number);
void applications_host_down(struct sim_host *h);
void applications_note_leader(struct sim *s, const struct raft_view *v); /* after each turn */
void applications_check(struct sim *s); /* at the end, when the faults stand still */

#endif
