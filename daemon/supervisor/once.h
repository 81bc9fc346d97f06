/* once.h - the command `once`: one of the hosts runs a program in each period. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ONCE_H
#define RAFTD_SUPERVISOR_ONCE_H

#include "client/command.h"

run_fn once_run; /* with a command and --every */

#endif
