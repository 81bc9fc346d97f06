/* top.h - the commands `top`, `locks` and `history`. None of them obtains a claim, so none delays a
 * handover. Threads: one. */
#ifndef RAFTD_RAFTCTL_TOP_TOP_H
#define RAFTD_RAFTCTL_TOP_TOP_H

#include "client/command.h"

run_fn top_run;
fill_fn fill_history_request;
render_fn render_locks, render_history;

#endif
