/* runs.h - `once` without a command: shows or forgets last runs. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLIENT_RUNS_H
#define RAFTD_RAFTCTL_CLIENT_RUNS_H

#include "raftctl/client/command.h"

run_fn runs_show;

#endif
