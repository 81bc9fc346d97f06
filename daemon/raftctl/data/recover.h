/* recover.h - the command `recover`: after a permanent loss of quorum, the data of one node becomes
 * the data of the cluster. Threads: one. */
#ifndef RAFTD_RAFTCTL_DATA_RECOVER_H
#define RAFTD_RAFTCTL_DATA_RECOVER_H

#include "raftctl/client/command.h"

run_fn recover_run;

#endif
