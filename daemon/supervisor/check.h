/* check.h - the resources that run --check and --ready (process/checker.h). A holder's check is a
 * resource that fails when the check does. A standby's check and --ready only report whether the
 * standby is fit. Threads: one. */
#ifndef RAFTD_SUPERVISOR_CHECK_H
#define RAFTD_SUPERVISOR_CHECK_H

#include "supervisor/process/checker.h"
#include "supervisor/process/resource.h"
#include "supervisor/process/subprocess.h"

struct check {
    struct resource resource; /* has the checker's socket while its reports matter */
    struct checker_task task;
    struct subprocess checker;
    uint64_t
        notified_starts; /* starts of the program that the checker knows of; 0 while it is idle */
    /* a standby's last result; `check_started_at` is 0 before the first */
    struct checker_report last_report;
    struct checker_report failed_move_check; /* the last failed run for a planned move */
    mono_ms failed_move_valid_until;         /* until this time, that run overrides `last_report` */
    mono_ms started_at; /* when the checker, or the checks of a holder, started */
    uint64_t
        seen_restart_count; /* the context's `seen_restart_count` when a checker was last notified */
    uint64_t requested_consultation,
        answered_consultation; /* the last consultation that --ready was asked for, and that it answered */
    mono_ms retest_requested_at; /* 0 if the current checker was not asked */
    bool was_drained;            /* at the last evaluation of a standby's fitness */
    bool needs_new_checker;      /* a new checker has to start */
    bool is_checker_outdated;    /* the checker predates a reload or an undrain, and is ending */
};

/* Returns true if the lock follows the leader: it has neither a program nor units, and its check is
 * `raftctl is-leader`. That check then says where the lock belongs, and not whether a host
 * works. */
bool check_follows_leader(const struct invocation *inv);

/* Initializes the check resource from the options. Without a script, the resource is idle until a
 * reload. Returns 0 or -RD_EUSAGE. */
int check_open(struct check *c, enum checker_mode mode, const struct invocation *inv,
               struct ctl_error *e);

#endif
