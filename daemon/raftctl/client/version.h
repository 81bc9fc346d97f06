/* version.h - the command `version`. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLIENT_VERSION_H
#define RAFTD_RAFTCTL_CLIENT_VERSION_H

#include "raftctl/client/command.h"

run_fn version_run;

#endif
