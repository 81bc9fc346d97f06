/* usage.h - checks the command line and the environment of `maintain`. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_USAGE_H
#define RAFTD_RAFTCTL_MAINTAIN_USAGE_H

#include "client/command.h"

/* Checks the options and the environment of `maintain`, that raftd is on this machine, and that
 * the programs it would run exist. Returns 0, or a negative code and the error. */
int usage_check(const struct ctl *ctl, const struct invocation *inv, struct ctl_error *e);

#endif
