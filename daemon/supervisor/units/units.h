/* units.h - the resource of --unit: systemd's units, which are no descendants of raftctl. Its
 * enforcer is a guardian of its own, and it is down only after the steward's proof (steward.h).
 * Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_UNITS_H
#define RAFTD_SUPERVISOR_UNITS_UNITS_H

#include "supervisor/process/aide.h"
#include "supervisor/process/resource.h"
#include "supervisor/units/steward.h"

struct units {
    struct resource resource;
    struct steward_task task; /* with the last order */
    struct aide steward;
    struct guard guard;
    struct steward_units names;
    struct agenda_report last; /* that says whether it is fit, works, or does not stop */
    mono_ms steward_at;        /* a new steward may start then */
    mono_ms stuck_at;          /* UINT64_MAX: it is not being stopped, or is stuck already */
};

/* `dir`: the runtime directory (gate.h); NULL: there is none. With --dry-run, it only asks systemd
 * about the units, and sets `names`. 0, or the error. */
int units_open(struct units *u, const struct invocation *inv, const char *dir, uint64_t grace_ms,
               struct ctl_error *e);

#endif
