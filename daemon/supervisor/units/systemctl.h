/* systemctl.h - one run of systemctl, as a child process. Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_SYSTEMCTL_H
#define RAFTD_SUPERVISOR_UNITS_SYSTEMCTL_H

#include "supervisor/process/runner.h"
#include "supervisor/rules/units/agenda.h"

struct systemctl {
    struct runner runner; /* says when systemctl_has_ended() has work */
    bool has_result, has_failed;
    struct buf output; /* with its errors */
};

/* The command of a chore, for the units that the team has marked. It replaces one that runs. */
void systemctl_start(struct systemctl *c, enum chore_type chore, const struct team *t);
bool systemctl_has_ended(struct systemctl *c); /* never waits. True only once */
void systemctl_give_up(struct systemctl *c);

#endif
