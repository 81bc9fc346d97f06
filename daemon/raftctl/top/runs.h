/* runs.h - `once` without a command: shows or forgets last runs. Threads: one. */
#ifndef RAFTD_RAFTCTL_TOP_RUNS_H
#define RAFTD_RAFTCTL_TOP_RUNS_H

#include "client/command.h"

run_fn runs_show;

#endif
