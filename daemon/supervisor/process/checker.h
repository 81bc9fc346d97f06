/* checker.h - the subprocess `exec-check`, which runs the command of --check or --ready again and
 * again.
 *
 *      raftctl ──(the program's pid; reports)── exec-check ── sh -c CMD
 *
 * The checker is the subreaper of all processes of a check, and kills them when the check ends,
 * except those that may stay (leftovers.h). Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROCESS_CHECKER_H
#define RAFTD_SUPERVISOR_PROCESS_CHECKER_H

#include "base/cause.h"
#include "client/ctl.h"
#include "supervisor/process/spawn.h"
#include "supervisor/rules/check_plan.h"

enum checker_mode {
    /* The checks begin when the program's pid arrives. Each further pid says that the program
     * restarts. After CHECKER_FAILED, and after a pid of 0, the checks pause until the next pid,
     * and begin anew. With `keeps_daemons` they continue after CHECKER_FAILED, and report each
     * result up to a success. */
    CHECKER_OF_HOLDER,
    /* These two report the first two results, and each change. A pid_t other than 0 asks for one
     * more check at once, for a planned move. Its result is always reported. */
    CHECKER_OF_STANDBY,
    CHECKER_OF_READINESS,
};

struct checker_task { /* all borrowed */
    const struct ctl *ctl;
    const struct spawn *spawn_settings;
    const char *command_name; /* the name of raftctl's command */
    const char *script;
    enum checker_mode mode;
    struct check_rules rules;
    uint64_t
        start_period_began_at; /* this and `has_passed` continue the plan of an earlier checker; or 0 */
    bool has_passed;
    bool keeps_daemons;  /* daemons of a check may stay, because the lock guards no process */
    bool follows_leader; /* the script asks whether this member leads, so a "no" is no fault */
};

enum checker_result { CHECKER_PASSED, CHECKER_NOT_PASSED, CHECKER_FAILED };

struct checker_report {
    enum checker_result result;
    uint64_t check_started_at;      /* when the check started */
    uint64_t move_check_started_at; /* when the last check for a planned move started; or 0 */
    bool is_first;                  /* the first result of a standby's checker */
    char why[512];                  /* why the check has not passed, as part of a sentence */
    struct cause cause;             /* the same reason, for raftd */
    uint32_t failing_ms;            /* only with CHECKER_FAILED */
};

void checker_run(void *task); /* for subprocess_start() */

#endif
