/* mount_users.h - the processes that keep a mount busy. Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_MOUNT_USERS_H
#define RAFTD_SUPERVISOR_UNITS_MOUNT_USERS_H

#include "base/buf.h"

/* Names the first few for people, and sends each the signal, unless that is 0. */
void mount_users(const char *where, int number, struct buf *names);

#endif
