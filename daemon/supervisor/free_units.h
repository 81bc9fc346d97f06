/* free_units.h - `lock --free-units`: removes this host's gates of units that a lock no longer has.
 * Threads: one. */
#ifndef RAFTD_SUPERVISOR_FREE_UNITS_H
#define RAFTD_SUPERVISOR_FREE_UNITS_H

#include "client/command.h"

int free_units_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e);

#endif
