/* commands.h - the commands for keys that share nothing with other files. Threads: one. */
#ifndef RAFTD_RAFTCTL_KEYS_COMMANDS_H
#define RAFTD_RAFTCTL_KEYS_COMMANDS_H

#include "client/command.h"

/* Reads commands from standard input, one a line. Prints a line of JSON for each, in their
 * order. */
run_fn batch_run;
extern const char batch_details[];
/* Stores the keys of a file: the text of key_text.h, or the JSON of key_json.h. */
run_fn import_run;
extern const char import_details[];
run_fn watch_key_run;

/* many_keys.c: these send many requests. Other clients may write between them. */
run_fn export_run;
call_fn keys_list; /* one request, unless the list is too large for one reply */
extern const char list_details[];
call_fn keys_delete; /* del --prefix; its answer is like that of `del` */

#endif
