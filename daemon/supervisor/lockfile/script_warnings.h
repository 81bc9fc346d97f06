/* script_warnings.h - checks the syntax of a lock's script, and that its programs can be executed.
 *
 * It never runs the script: /bin/sh only parses it, and reports which names are built in. Programs
 * are checked only in a line of simple commands, and only if their names need no expansion.
 * Threads: one. */
#ifndef RAFTD_SUPERVISOR_LOCKFILE_SCRIPT_WARNINGS_H
#define RAFTD_SUPERVISOR_LOCKFILE_SCRIPT_WARNINGS_H

#include "base/buf.h"

struct script_use {
    bool has_arguments;
    bool is_for_systemd; /* the script will run in /, with the PATH of systemd */
};

/* Checks the script's syntax and its programs, and appends the first warning to `out`, if there is
 * one. */
void script_append_first_warning(const char *script, const struct script_use *use, struct buf *out);
/* Returns true if /bin/sh has the operator &> of bash, which dash lacks. */
bool script_shell_has_amp_redirect(void);

#endif
