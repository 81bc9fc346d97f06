/* attach_runner.h - the subprocess `exec-attach`, which runs the script of --attach once for each
 * command from raftctl.
 *
 * It has no schedule of its own, so it starts nothing while raftctl is frozen (A6). It kills all
 * processes of a call when the call ends. Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROCESS_ATTACH_RUNNER_H
#define RAFTD_SUPERVISOR_PROCESS_ATTACH_RUNNER_H

#include "supervisor/process/last_line.h"
#include "supervisor/process/spawn.h"
#include "supervisor/rules/attach.h"

struct attach_runner_task { /* all borrowed */
    const struct spawn *spawn_settings;
    const char *command; /* for the shell, which gets `where` or `move` as $1 */
};

struct attach_runner_command {
    uint64_t call_id; /* a new number kills the running call; the same one only renews the claim */
    enum attach_script_call call;
    uint64_t limit_ms;
    mono_ms claim_until; /* the call is also killed at this time */
};

struct attach_runner_report {
    pid_t process_group; /* if not 0, the call has just begun in this process group */
    uint64_t call_id;
    enum attach_answer answer;
    char error_text[2 * LINE_SIZE + 128]; /* why the call failed, as part of a sentence; or "" */
};

void attach_runner_run(void *task); /* for subprocess_start() */

#endif
