/* steward.h - the aide `exec-units`, which does all work with systemd for --unit.
 *
 *      raftctl ──(orders, reports)── exec-units ── systemctl
 *
 * Without the lock, it keeps the gates in place and the units stopped. A new order ends the work on the
 * last one. docs/design/supervisor.md has the rules U1 to U9. Threads: one. */
#ifndef RAFTD_RAFTCTL_UNITS_STEWARD_H
#define RAFTD_RAFTCTL_UNITS_STEWARD_H

#include "raftctl/client/options.h"
#include "raftctl/process/spawn.h"

enum steward_order { STEWARD_WAIT, STEWARD_START, STEWARD_STOP, STEWARD_KILL, STEWARD_END };

struct steward_task { /* all borrowed. The texts are not in the command line */
    const struct spawn *how;
    const struct option_values *names;
    const char *dir; /* gate.h */
    uint64_t grace_ms;
    enum steward_order first;
};

enum steward_news {
    STEWARD_FIT,
    STEWARD_UNFIT,
    STEWARD_UP,
    STEWARD_RESTARTS, /* a unit does; this is repeated until it is active */
    STEWARD_FAILED,
    STEWARD_STOPS, /* the unit that `why` names */
    STEWARD_STUCK,
    STEWARD_DOWN, /* the proof, after STEWARD_STOP or STEWARD_KILL */
};

struct steward_report {
    enum steward_news news;
    char why[512];
};

void steward_run(void *task); /* for aide_start() */

#endif
