/* restore.h - the command `restore`: makes a new data directory from a backup. It belongs to a new
 * cluster of one node that has the same keys. Threads: one. */
#ifndef RAFTD_RAFTCTL_DATA_RESTORE_H
#define RAFTD_RAFTCTL_DATA_RESTORE_H

#include "raftctl/client/command.h"

run_fn restore_run;

#endif
