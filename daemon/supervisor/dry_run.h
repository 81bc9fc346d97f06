/* dry_run.h - the result of `lock --dry-run`. Threads: one. */
#ifndef RAFTD_SUPERVISOR_DRY_RUN_H
#define RAFTD_SUPERVISOR_DRY_RUN_H

#include "client/ctl.h"
#include "client/options.h"

/* Prints the keys as they were understood, the warnings, and the verdict. Scripts read the verdict,
 * so stdout has nothing else. `companions` has names with blanks between them. */
int dry_run_report(const struct ctl *ctl, struct invocation *inv, const char *companions,
                   struct ctl_error *e);

#endif
