/* warnings.h - the warnings about options of `lock` that are accepted, but would not do what they
 * seem to do. --dry-run, the start and a reload report them. Threads: one. */
#ifndef RAFTD_SUPERVISOR_WARNINGS_H
#define RAFTD_SUPERVISOR_WARNINGS_H

#include "client/ctl.h"
#include "client/options.h"

/* Adds the warnings that can be found without raftd to inv->warnings, with lock_file_warn(). */
void warnings_find(struct invocation *inv, bool is_for_systemd);
/* Asks raftd for the members, for at most two seconds, and adds a warning if --prefer does not name
 * exactly one of them. Returns false if raftd has not answered. */
bool warnings_check_prefer_option(const struct ctl *ctl, struct invocation *inv);

void warnings_print(const struct invocation *inv);
/* Finds and prints the warnings. If there are scripts, this runs in a subprocess with a time limit,
 * because a script may name a path that hangs. */
void warnings_print_at_start(const struct invocation *inv);

#endif
