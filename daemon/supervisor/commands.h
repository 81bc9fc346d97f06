/* commands.h - `exec` and `lock`: their options become a plan for the loop. Threads: one. */
#ifndef RAFTD_SUPERVISOR_COMMANDS_H
#define RAFTD_SUPERVISOR_COMMANDS_H

#include "supervisor/process/resource.h"

#define CHECK_OPTIONS                                                                              \
    OPT_CHECK, OPT_CHECK_INTERVAL, OPT_CHECK_TIMEOUT, OPT_CHECK_FAILURES, OPT_CHECK_START
#define ATTACH_OPTIONS OPT_ATTACH, OPT_ATTACH_INTERVAL, OPT_ATTACH_TIMEOUT

run_fn exec_run, lock_run;

/* Returns the lock's value as a new blob: --value if it is given, or else `value`, or the host name
 * if `value` is NULL. */
struct blob *lock_make_value_blob(const struct invocation *inv, const char *value);

/* Tries once to take the lock and run the program, like `raftctl -q lock --wait-timeout 0`. `once`
 * uses this, with `record` as one more resource before the program. Returns the exit status, or an
 * error. */
int lock_try_run_once(const struct ctl *ctl, const struct invocation *inv, struct resource *record,
                      struct ctl_error *e);

#endif
