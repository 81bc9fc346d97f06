/* hook.h - one hook: a program that is started with a state. Threads: one. */
#ifndef RAFTD_RAFTCTL_FOLLOW_HOOK_H
#define RAFTD_RAFTCTL_FOLLOW_HOOK_H

#include <jansson.h>

#include "supervisor/process/runner.h"

/* Start the program without arguments, in a process group of its own. Standard input has the state
 * and a newline, and the environment has its fields as RAFTD_... variables. timeout_ms 0: no limit.
 * Call runner_step() on SIGCHLD, and at runner_due(). */
void hook_start(struct runner *hook, const char *path, const char *event, const json_t *state,
                uint64_t timeout_ms);

#endif
