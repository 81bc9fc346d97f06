/* units.h - the resource of --unit: systemd's units, which are no descendants of raftctl. Its
 * enforcer is a guardian of its own, and it is down only after the unit manager's proof
 * (unit_manager.h).
 * Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_UNITS_H
#define RAFTD_SUPERVISOR_UNITS_UNITS_H

#include "supervisor/process/resource.h"
#include "supervisor/process/subprocess.h"
#include "supervisor/units/unit_manager.h"

struct units {
    struct resource resource;
    struct unit_manager_task task; /* with the last order */
    struct subprocess manager;
    struct guard guard;
    struct unit_manager_units names;
    struct agenda_report last; /* that says whether it is fit, works, or does not stop */
    mono_ms manager_at;        /* a new unit manager may start then */
    mono_ms stuck_at;          /* raftctl says then that it is stuck; UINT64_MAX: it need not */
    mono_ms kill_at;           /* the grace of the present stop ends */
    char stuck[64 + UNIT_WHY_SIZE];
};

/* `dir`: the runtime directory (gate.h); NULL: there is none. With --dry-run, it only asks systemd
 * about the units, and sets `names`. 0, or the error. */
int units_open(struct units *u, struct invocation *inv, const char *dir, uint64_t grace_ms,
               struct ctl_error *e);

#endif
