/* holders.h - the command `holder`, and the names of locks. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLIENT_HOLDERS_H
#define RAFTD_RAFTCTL_CLIENT_HOLDERS_H

#include "raftctl/client/command.h"

/* 0, -RD_EINVALID or -RD_ETOO_LARGE. */
int lock_name_read(const char *text, struct blob **out, struct ctl_error *e);

fill_fn fill_holder;
render_fn render_holder;
run_fn holders_watch;

#endif
