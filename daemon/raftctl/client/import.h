/* import.h - the command that stores the keys of a file (key_file.h). Threads: one. */
#ifndef RAFTD_RAFTCTL_CLIENT_IMPORT_H
#define RAFTD_RAFTCTL_CLIENT_IMPORT_H

#include "raftctl/client/command.h"

extern const char import_details[];

run_fn import_run;

#endif
