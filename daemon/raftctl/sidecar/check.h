/* check.h - the add-on of --check: it stops a program whose check fails (checker.h). Threads: one. */
#ifndef RAFTD_RAFTCTL_SIDECAR_CHECK_H
#define RAFTD_RAFTCTL_SIDECAR_CHECK_H

#include "raftctl/sidecar/addon.h"

#define CHECK_OPTIONS                                                                              \
    OPT_CHECK, OPT_CHECK_INTERVAL, OPT_CHECK_TIMEOUT, OPT_CHECK_FAILURES, OPT_CHECK_START

/* With --check, put the add-on at the front of the list. Call it once. 0, or -RD_EUSAGE. */
int check_attach(const struct invocation *inv, struct addon **list, struct ctl_error *e);

#endif
