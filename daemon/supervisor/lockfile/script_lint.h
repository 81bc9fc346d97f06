/* script_lint.h - finds scripts of a lock that cannot do their job, such as a check that works with
 * keepalived and always passes with raftctl. It never runs a script. Threads: one. */
#ifndef RAFTD_SUPERVISOR_LOCKFILE_SCRIPT_LINT_H
#define RAFTD_SUPERVISOR_LOCKFILE_SCRIPT_LINT_H

#include "client/command.h"

/* Rejects a --check or --ready that can pass while the service is down. It reads their command
 * lines, and the scripts that they name by an absolute path. A path may hang, so a subprocess does
 * that, and the scripts are accepted after 5 s without its answer. Returns 0, or an error whose
 * message ends with `override`. */
int script_lint_checks(const struct invocation *inv, const char *override, struct ctl_error *e);
/* Adds a warning to inv->warnings if the command of --attach already ends with `move` or `where`.
 * --attach has to be set. */
void script_lint_attach(struct invocation *inv);

#endif
