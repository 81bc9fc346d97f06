/* exec.h - the commands `exec` and `lock`: run a program only while this node leads, or while
 * raftctl holds a lock. Threads: one. */
#ifndef RAFTD_RAFTCTL_SIDECAR_EXEC_H
#define RAFTD_RAFTCTL_SIDECAR_EXEC_H

#include "raftctl/client/command.h"

enum { /* exit statuses, see raftctl(1); spawn_status() gives 126 and 127 */
       EXEC_LOST = 75,
       EXEC_WAITED = 124,
       EXEC_FAILED = 125,
};

enum { LOCK_TTL_MS_DEFAULT = 10000 };

run_fn exec_run, lock_run;

struct addon;

/* As lock_run(), with a list of add-ons (addon.h). The lock is inv->args[0]. If inv->rest is empty, it
 * is held until a signal ends raftctl. */
int lock_run_with(struct ctl *ctl, const struct invocation *inv, struct addon *addons,
                  struct ctl_error *e);

#endif
