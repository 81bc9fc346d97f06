/* commands.h - the commands of this directory that share nothing with other files. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLIENT_COMMANDS_H
#define RAFTD_RAFTCTL_CLIENT_COMMANDS_H

#include "raftctl/client/command.h"

/* Reads commands from standard input, one a line. Prints a line of JSON for each, in their order. */
run_fn batch_run;
run_fn
    import_run; /* stores the keys of a file: the text of key_text.h, or the JSON of key_json.h */
run_fn new_user_run; /* needs no raftd */
run_fn version_run, watch_key_run;
extern const char import_details[];

/* many_keys.c: these send many requests. Other clients may write between them. */
run_fn export_run;
call_fn keys_delete; /* del --prefix; its answer is like that of `del` */

/* moves.c: evict, and step-down and transfer, which move the leadership without --lock. */
call_fn moves_evict, moves_hand_over;
render_fn render_evict, render_move;

/* settings.c: log-level and reload. */
fill_fn fill_log_level;
render_fn render_log_level, render_reload;

#endif
