/* checker.h - the process `exec-check`, which runs the command of --check again and again.
 *
 *      raftctl ──(the program's pid; reports)── exec-check ── sh -c CMD
 *
 * So a check cannot delay a renewal. The checker is the subreaper of all processes of a check, and
 * kills them when the check ends. It ends after CHECKER_FAILED, or when raftctl closes the socket or
 * dies. It has a session of its own, so signals from the terminal do not reach a check. Threads:
 * one. */
#ifndef RAFTD_RAFTCTL_PROCESS_CHECKER_H
#define RAFTD_RAFTCTL_PROCESS_CHECKER_H

#include "raftctl/client/ctl.h"
#include "raftctl/process/spawn.h"
#include "supervisor/check_plan.h"

struct checker_task { /* all borrowed */
    const struct ctl *ctl;
    const char *name; /* of raftctl's command */
    const char *script;
    struct check_rules rules;
};

enum checker_news { CHECKER_PASSED, CHECKER_FAILED }; /* each is reported at most once */

struct checker_report {
    enum checker_news news;
    char why[512]; /* of CHECKER_FAILED, as part of a sentence */
};

/* In a new process. The checks begin when a pid_t arrives on the socket. */
_Noreturn void checker_run(const struct checker_task *task, const struct spawn *how, int socket);

#endif
