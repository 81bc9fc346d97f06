/* commands.h - `history --all` and `report`, which show what has happened after an incident.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_HISTORY_COMMANDS_H
#define RAFTD_RAFTCTL_HISTORY_COMMANDS_H

#include "client/command.h"

fill_fn timeline_fill_request; /* these three are for `history`, with and without --all */
call_fn timeline_fetch;
render_fn timeline_render;
run_fn report_run;
extern const char history_details[], report_details[];

#endif
