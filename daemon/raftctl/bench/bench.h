/* bench.h - the command `bench`: measures a cluster under load. Threads: one. */
#ifndef RAFTD_RAFTCTL_BENCH_BENCH_H
#define RAFTD_RAFTCTL_BENCH_BENCH_H

#include "client/command.h"

run_fn bench_run;

#endif
