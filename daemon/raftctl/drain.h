/* drain.h - the commands `drain` and `undrain`. Threads: one. */
#ifndef RAFTD_RAFTCTL_DRAIN_H
#define RAFTD_RAFTCTL_DRAIN_H

#include "raftctl/client/command.h"

call_fn drain_member;
int judge_drain(const json_t *answer, struct ctl_error *e);
render_fn render_drain, render_undrain;

#endif
