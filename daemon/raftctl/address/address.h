/* address.h - the command `lock`, which may have a floating address. That is on this host only while
 * raftctl holds the lock: it is added before the program starts, and is gone before the lease is
 * released or expires. Threads: one. */
#ifndef RAFTD_RAFTCTL_ADDRESS_ADDRESS_H
#define RAFTD_RAFTCTL_ADDRESS_ADDRESS_H

#include "raftctl/client/command.h"

run_fn address_lock_run;

#endif
