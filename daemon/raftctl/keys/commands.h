/* commands.h - the commands for keys that have no header of their own. Threads: one. */
#ifndef RAFTD_RAFTCTL_KEYS_COMMANDS_H
#define RAFTD_RAFTCTL_KEYS_COMMANDS_H

#include "client/command.h"

/* Runs `batch`: reads one command per line from standard input, and prints a line of JSON for each,
 * in the same order. */
run_fn batch_run;
extern const char batch_details[];
/* Runs `import`: stores the keys of a file, which has the text of key_text.h or the JSON of
 * key_json.h. */
run_fn import_run;
extern const char import_details[];
run_fn watch_key_run;

/* many_keys.c: these send many requests. Other clients may write between them. */
run_fn export_run;
call_fn keys_list; /* one request, unless the list is too large for one reply */
extern const char list_details[];
call_fn keys_delete_prefix; /* del --prefix; its answer is like that of `del` */

#endif
