/* mount_users.h - the processes that keep a mount busy. Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_MOUNT_USERS_H
#define RAFTD_SUPERVISOR_UNITS_MOUNT_USERS_H

#include "base/buf.h"

/* Finds the processes that use the mount at `where`, and sends each the signal `number`, unless
 * that is 0. Appends the names of the first few to `names`. */
void mount_signal_users(const char *where, int number, struct buf *names);

#endif
