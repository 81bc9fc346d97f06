/* dry_run.h - the result of `lock --dry-run`. Threads: one. */
#ifndef RAFTD_SUPERVISOR_DRY_RUN_H
#define RAFTD_SUPERVISOR_DRY_RUN_H

#include "client/ctl.h"
#include "client/options.h"
#include "supervisor/uplink.h"

/* Adds a warning if the holder has other addresses or units. Without an answer of raftd, it adds
 * none. Of `lock`, it does not use the name and the value. */
void dry_run_compare(const struct ctl *ctl, struct invocation *inv,
                     const struct contestant_facts *lock);

/* Prints the keys as they were understood, the warnings, and the verdict. Scripts read the verdict,
 * so stdout has nothing else. `companions` has names with blanks between them. */
int dry_run_report(const struct ctl *ctl, struct invocation *inv, const char *companions,
                   struct ctl_error *e);

#endif
