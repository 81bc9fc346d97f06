/* holders.h - the commands `holder` and `forget`, and a lock's holder as text. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_HOLDERS_H
#define RAFTD_RAFTCTL_CLUSTER_HOLDERS_H

#include "client/command.h"
#include "client/holder_text.h"

fill_fn fill_holder_request, fill_forget;
render_fn render_holder, render_forget;
run_fn holders_watch;

/* Fills `e` with the error for a command that has waited for a holder whose check fails, and that
 * keeps the lock only because no other host is better. Returns the error code. */
int holder_fail_check_failing(const json_t *holder, struct ctl_error *e);

#endif
