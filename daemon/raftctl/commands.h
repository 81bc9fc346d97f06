/* commands.h - the table of raftctl's commands, used by the parser, the help, the manual and the
 * tests. */
#ifndef RAFTD_RAFTCTL_COMMANDS_H
#define RAFTD_RAFTCTL_COMMANDS_H

#include "client/command.h"

extern const struct command command_table[]; /* ends with a row without a name */

run_fn once_run_or_show; /* once.c: runs the job of `once`, or shows or forgets its last run */

#endif
