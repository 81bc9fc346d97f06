/* lock_name.h - the name of a lock, as a user gives it. Threads: one. */
#ifndef RAFTD_CLIENT_LOCK_NAME_H
#define RAFTD_CLIENT_LOCK_NAME_H

#include "base/mem.h"
#include "client/error.h"

/* Checks the length of a lock's name, and stores a copy in `*out`, which the caller owns. Returns
 * 0, -RD_EINVALID or -RD_ETOO_LARGE. */
int lock_name_parse(const char *text, struct blob **out, struct ctl_error *e);

#endif
