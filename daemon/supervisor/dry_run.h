/* dry_run.h - the result of `lock --dry-run`. Threads: one. */
#ifndef RAFTD_SUPERVISOR_DRY_RUN_H
#define RAFTD_SUPERVISOR_DRY_RUN_H

#include "client/ctl.h"
#include "client/options.h"
#include "supervisor/uplink.h"

/* Adds a warning to `inv` if the current holder has other addresses or units than `lock`. Adds none
 * if raftd does not answer. The name and the value in `lock` are not used. */
void dry_run_compare_with_holder(const struct ctl *ctl, struct invocation *inv,
                                 const struct candidate_facts *lock);

/* Prints the keys as they were understood, the warnings, and the result. Scripts read the result,
 * so stdout has nothing else. `companions` is a space-separated list of unit names. */
int dry_run_report(const struct ctl *ctl, struct invocation *inv, const char *companions,
                   struct ctl_error *e);

#endif
