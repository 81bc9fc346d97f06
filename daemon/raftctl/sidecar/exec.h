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

run_fn exec_run, lock_run;

#endif
