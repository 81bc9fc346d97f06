/* holders.h - the commands `holder` and `forget`, and a lock's holder as text. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_HOLDERS_H
#define RAFTD_RAFTCTL_CLUSTER_HOLDERS_H

#include "client/command.h"
#include "client/holder_text.h"

fill_fn fill_holder, fill_forget;
render_fn render_holder, render_forget;
run_fn holders_watch;

/* The error of a command that has waited for this holder, which is `failing`. Returns its code. */
int holder_fail_as_last_resort(const json_t *holder, struct ctl_error *e);

/* Prints a note if a write without --force has removed the holder of a lock. Only raftd 0.9.0 allows
 * that. */
void holders_advise(struct ctl *ctl, const struct invocation *inv, const json_t *answer);

#endif
