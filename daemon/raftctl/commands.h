/* commands.h - the table of raftctl's commands, used by the parser, the help, the manual and the
 * tests. */
#ifndef RAFTD_RAFTCTL_COMMANDS_H
#define RAFTD_RAFTCTL_COMMANDS_H

#include "client/command.h"

extern const struct command command_table[]; /* ends with a row without a name */

/* drain.c and undrain.c. */
call_fn drain_member, undrain_member;
int judge_drain(const json_t *answer, struct ctl_error *e);
render_fn render_drain, render_undrain;

call_fn removal_remove, removal_replace; /* removal.c: `remove-server` and `replace-server` */

run_fn maintain_run; /* maintain.c */

run_fn once_run_or_show; /* once.c: the forms of `once` */

#endif
