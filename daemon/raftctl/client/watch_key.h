/* watch_key.h - the command watch-key. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLIENT_WATCH_KEY_H
#define RAFTD_RAFTCTL_CLIENT_WATCH_KEY_H

#include "raftctl/client/command.h"

run_fn watch_key_run;

#endif
