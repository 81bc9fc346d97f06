/* hook.h - one hook: a program that is started with a state. Threads: one. */
#ifndef RAFTD_RAFTCTL_FOLLOW_HOOK_H
#define RAFTD_RAFTCTL_FOLLOW_HOOK_H

#include <jansson.h>

#include "supervisor/process/runner.h"

/* Starts a hook program without arguments, in its own process group. Its standard input has the
 * state and a newline, and its environment has the state's fields as RAFTD_... variables. A
 * `timeout_ms` of 0 means no limit. Call runner_step() on SIGCHLD, and at runner_next_step_at(). */
void hook_start(struct runner *hook, const char *path, const char *event, const json_t *state,
                uint64_t timeout_ms);

#endif
