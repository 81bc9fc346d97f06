/* systemctl.h - one run of systemctl, as a child process. Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_SYSTEMCTL_H
#define RAFTD_SUPERVISOR_UNITS_SYSTEMCTL_H

#include "supervisor/process/runner.h"
#include "supervisor/rules/units/unit_machine.h"

struct systemctl {
    struct runner runner; /* says when systemctl_has_ended() has work */
    bool has_result, has_failed;
    struct buf output; /* standard output and standard error */
};

/* Starts the systemctl command for an action, on the units that are flagged for it in the unit
 * group. A command that still runs is cancelled. */
void systemctl_start(struct systemctl *c, enum unit_action action, const struct unit_group *t);
bool systemctl_has_ended(struct systemctl *c); /* never blocks; true only once */
void systemctl_cancel(struct systemctl *c);

#endif
