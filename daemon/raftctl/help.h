/* help.h - help texts, made from the tables of commands and options. Threads: one. */
#ifndef RAFTD_RAFTCTL_HELP_H
#define RAFTD_RAFTCTL_HELP_H

#include "client/command.h"

void help_put_general(const struct command *table, struct buf *out);
void help_put_for_command(const struct command *command, struct buf *out);
void help_usage_line(const struct command *command, struct buf *out); /* NULL gives raftctl's own */

/* Prints the help of a command, or the general help if `command` is NULL. Returns the result of
 * ctl_write_stdout(). */
int help_print(const struct command *table, const struct command *command, struct ctl_error *e);

run_fn help_run;

#endif
