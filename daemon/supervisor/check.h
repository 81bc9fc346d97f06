/* check.h - the resources of --check and --ready (process/checker.h). That of a holder fails when its
 * check does. The other two only say whether a standby is fit. Threads: one. */
#ifndef RAFTD_SUPERVISOR_CHECK_H
#define RAFTD_SUPERVISOR_CHECK_H

#include "supervisor/process/checker.h"
#include "supervisor/process/resource.h"
#include "supervisor/process/subprocess.h"

struct check {
    struct resource resource; /* it has the socket while reports matter */
    struct checker_task task;
    struct subprocess checker;
    uint64_t told; /* the checker knows of so many starts of the program; 0: it rests */
    struct checker_report last;    /* of a standby; `began` is 0 before the first */
    struct checker_report refusal; /* the last run for a planned move that has failed, */
    mono_ms refuses_until;         /* and how long it counts instead of `last` */
    mono_ms started_at;            /* the checker, or the checks of a holder */
    uint64_t restarts;             /* of the context, when a checker was last told */
    uint64_t asked,
        consulted;    /* the last consultation that --ready was asked for, and has answered */
    mono_ms asked_at; /* 0: the present checker was not asked */
    bool was_drained; /* at the last verdict of a standby */
    bool is_due;      /* a new checker has to start */
    bool is_outdated; /* the checker is from before a reload or an undrain, and is ending */
};

/* Returns true if the lock follows the leader: it has neither a program nor units, and its check is
 * `raftctl is-leader`. That check then says where the lock belongs, and not whether a host works. */
bool check_follows_leader(const struct invocation *inv);

/* Reads the options. Without a script, it is idle until a reload. 0, or -RD_EUSAGE. */
int check_open(struct check *c, enum checker_mode mode, const struct invocation *inv,
               struct ctl_error *e);

#endif
