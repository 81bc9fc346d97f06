/* init.h - raftctl init: makes this host the only member of a new cluster with TLS. Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_INIT_H
#define RAFTD_RAFTCTL_SETUP_INIT_H

#include "raftctl/client/command.h"

run_fn init_run;

#endif
