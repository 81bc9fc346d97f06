/* runs.h - `once` without a command: shows or forgets the last runs of jobs. Threads: one. */
#ifndef RAFTD_RAFTCTL_TOP_RUNS_H
#define RAFTD_RAFTCTL_TOP_RUNS_H

#include "client/command.h"

run_fn job_runs_show_or_forget;

#endif
