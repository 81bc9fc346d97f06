/* once.h - the forms of the command `once`. Threads: one. */
#ifndef RAFTD_RAFTCTL_ONCE_H
#define RAFTD_RAFTCTL_ONCE_H

#include "raftctl/client/command.h"

run_fn once_run_or_show;

#endif
