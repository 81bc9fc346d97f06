/* commands.h - the commands that take the locks off a member. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_COMMANDS_H
#define RAFTD_RAFTCTL_MAINTAIN_COMMANDS_H

#include "client/command.h"

/* drain_commands.c */
call_fn drain_member, undrain_member;
int drain_exit_status(const json_t *answer, struct ctl_error *e);
render_fn render_drain, render_undrain;

/* take_out.c. take_out_remove() also runs `replace-server` */
call_fn take_out_remove, take_out_demote;
extern const char take_out_details[], take_out_replace_details[];

call_fn outage_check_and_transfer; /* outage.c */

extern const char maintain_details[]; /* usage.c */
run_fn maintain_run;                  /* maintain.c */
run_fn preview_run;                   /* preview.c: --dry-run of all these commands */

#endif
