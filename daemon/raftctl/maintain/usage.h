/* usage.h - checks the command line and the environment of `maintain`. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_USAGE_H
#define RAFTD_RAFTCTL_MAINTAIN_USAGE_H

#include "client/command.h"

/* Also looks for the programs that it would run. 0, or a negative code and the error. */
int usage_check(const struct invocation *inv, struct ctl_error *e);

#endif
