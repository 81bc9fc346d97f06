/* units.h - the resource of --unit: systemd's units, which are not descendants of raftctl. A
 * guardian of its own enforces the deadline. The resource is down only when the unit manager has
 * proven that all units are (unit_manager.h). Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_UNITS_H
#define RAFTD_SUPERVISOR_UNITS_UNITS_H

#include "supervisor/process/resource.h"
#include "supervisor/process/subprocess.h"
#include "supervisor/units/unit_manager.h"

struct units {
    struct resource resource;
    struct unit_manager_task task; /* includes the last command */
    struct subprocess manager;
    struct guard guard;
    struct unit_manager_units names;
    /* the last report on whether the units are fit, work, or do not stop */
    struct unit_report last_report;
    mono_ms next_manager_start_at; /* the earliest start of a new unit manager */
    mono_ms report_stuck_at;       /* when to report that the stop is stuck; UINT64_MAX for never */
    mono_ms kill_at;               /* the end of the current stop's grace period */
    char stuck_text[64 + UNIT_WHY_SIZE];
};

/* Initializes the resource of --unit, and checks the names and the host. `dir` is the runtime
 * directory (gate.h), or NULL. With --dry-run, it only asks systemd about the units, and sets
 * `names`. Returns 0, or an error. */
int units_open(struct units *u, struct invocation *inv, const char *dir, uint64_t grace_ms,
               struct ctl_error *e);

#endif
