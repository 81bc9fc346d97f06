/* import.h - the command that stores the keys of a text (key_text.h). Threads: one. */
#ifndef RAFTD_RAFTCTL_CLIENT_IMPORT_H
#define RAFTD_RAFTCTL_CLIENT_IMPORT_H

#include "raftctl/client/command.h"

run_fn import_run;

#endif
