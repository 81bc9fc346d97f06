/* invite.h - raftctl invite: the line for a new host, or for a member's new certificate.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_INVITE_H
#define RAFTD_RAFTCTL_SETUP_INVITE_H

#include "raftctl/client/command.h"

run_fn invite_run;

#endif
