/* join.h - raftctl join: prepares this host with the line of `invite`. Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_JOIN_H
#define RAFTD_RAFTCTL_SETUP_JOIN_H

#include "raftctl/client/command.h"

run_fn join_run;

#endif
