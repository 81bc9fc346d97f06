/* script_lint.h - warnings about checks that work with keepalived, and always pass with raftctl.
 * It reads the lines of --check and --ready, and the scripts that they name by an absolute path.
 * It also looks at the line of --attach. It runs nothing. Threads: one. */
#ifndef RAFTD_SUPERVISOR_LOCKFILE_SCRIPT_LINT_H
#define RAFTD_SUPERVISOR_LOCKFILE_SCRIPT_LINT_H

#include "client/command.h"

void script_lint(struct invocation *inv); /* adds to inv->warnings */

#endif
