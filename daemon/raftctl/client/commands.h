/* commands.h - the commands of this directory that share nothing with other files. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLIENT_COMMANDS_H
#define RAFTD_RAFTCTL_CLIENT_COMMANDS_H

#include "raftctl/client/command.h"

/* Reads commands from standard input, one a line. Prints a line of JSON for each, in their order. */
run_fn batch_run;
run_fn import_run;   /* stores the keys of a file (key_file.h) */
run_fn new_user_run; /* needs no raftd */
run_fn version_run, watch_key_run;
extern const char import_details[];

/* settings.c: log-level and reload. */
fill_fn fill_log_level;
render_fn render_log_level, render_reload;

#endif
