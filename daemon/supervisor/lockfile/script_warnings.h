/* script_warnings.h - finds why a script of a lock would not do what it seems to do.
 *
 * It runs no script: /bin/sh only checks the syntax, and says which names are its own. It does not
 * judge a program whose name the shell has to expand. Threads: one. */
#ifndef RAFTD_SUPERVISOR_LOCKFILE_SCRIPT_WARNINGS_H
#define RAFTD_SUPERVISOR_LOCKFILE_SCRIPT_WARNINGS_H

#include <stdbool.h>

#include "base/buf.h"

struct script_use {
    bool has_arguments;
    bool is_for_systemd; /* it is going to run in /, with the PATH of systemd */
};

/* Appends the first warning, if there is one. */
void script_warning(const char *script, const struct script_use *use, struct buf *out);

#endif
