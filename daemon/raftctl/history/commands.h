/* commands.h - `history --all` and `report`: what has happened, for the morning after. Threads:
 * one. */
#ifndef RAFTD_RAFTCTL_HISTORY_COMMANDS_H
#define RAFTD_RAFTCTL_HISTORY_COMMANDS_H

#include "client/command.h"

fill_fn timeline_fill; /* these two are for `history`, with and without --all */
call_fn timeline_ask;
render_fn timeline_render;
run_fn report_run;
extern const char history_details[], report_details[];

#endif
