/* new_user.h - the command new-user. It needs no raftd. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLIENT_NEW_USER_H
#define RAFTD_RAFTCTL_CLIENT_NEW_USER_H

#include "raftctl/client/command.h"

run_fn new_user_run;

#endif
