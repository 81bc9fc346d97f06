/* doubts.h - the warnings about options of `lock` that are accepted, but would not do what they
 * seem to do. --dry-run, the start and a reload report them. Threads: one. */
#ifndef RAFTD_SUPERVISOR_DOUBTS_H
#define RAFTD_SUPERVISOR_DOUBTS_H

#include "client/ctl.h"
#include "client/options.h"

/* These add to inv->doubts, with lock_file_doubt(). */
void doubts_find(struct invocation *inv, bool is_for_systemd);
/* Asks raftd for the members, for at most two seconds. False: raftd has not answered. */
bool doubts_ask_raftd(const struct ctl *ctl, struct invocation *inv);

void doubts_warn(const struct invocation *inv);
/* Finds and prints them in an aide with a time limit, because a script may name a path that hangs. */
void doubts_warn_at_start(const struct invocation *inv);

#endif
