/* backup.h - the command `backup`: writes the state of a running cluster to a file. Threads:
 * one. */
#ifndef RAFTD_RAFTCTL_DATA_BACKUP_H
#define RAFTD_RAFTCTL_DATA_BACKUP_H

#include "raftctl/client/command.h"

run_fn backup_run;

/* Is this command line, which may be wrong, `backup -`? */
bool backup_streams(const struct invocation *inv);

#endif
