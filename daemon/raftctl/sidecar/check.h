/* check.h - the resource of --check: it fails when the program's check does (process/checker.h).
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_SIDECAR_CHECK_H
#define RAFTD_RAFTCTL_SIDECAR_CHECK_H

#include "raftctl/process/checker.h"
#include "raftctl/process/resource.h"

struct check {
    struct resource resource; /* it has the socket while reports matter */
    struct checker_task task;
    pid_t checker;
    int socket;
    bool has_begun;
};

/* Reads the options, also without --check. 0, or -RD_EUSAGE. */
int check_open(struct check *c, const struct invocation *inv, struct ctl_error *e);

#endif
