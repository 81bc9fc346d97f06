/* help_text.h - what `raftctl help` says about the commands that run other programs. */
#ifndef RAFTD_SUPERVISOR_HELP_TEXT_H
#define RAFTD_SUPERVISOR_HELP_TEXT_H

#include "client/command.h"

extern const char exec_details[], follow_details[], lock_details[], once_details[];
extern const struct help_term exec_statuses[], follow_states[], lock_statuses[], once_statuses[];

#endif
