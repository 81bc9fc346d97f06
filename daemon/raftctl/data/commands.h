/* commands.h - the commands for backups and data directories. Threads: one. */
#ifndef RAFTD_RAFTCTL_DATA_COMMANDS_H
#define RAFTD_RAFTCTL_DATA_COMMANDS_H

#include "client/command.h"

run_fn backup_run;  /* writes the state of a running cluster to a file */
run_fn restore_run; /* makes a data directory from a backup: a new cluster of one node */
run_fn check_run;   /* verifies a data directory offline, or a backup */
run_fn recover_run; /* after a permanent loss of quorum, one node's data becomes the cluster's */
run_fn reset_run;   /* makes a data directory empty, and keeps the node's id */

/* The long help of these commands. */
extern const char backup_details[], restore_details[], check_details[], recover_details[],
    reset_details[];

/* Returns true if the command line, which may be invalid, is `backup -` and so writes the backup to
 * standard output. */
bool backup_goes_to_stdout(const struct invocation *inv);

#endif
