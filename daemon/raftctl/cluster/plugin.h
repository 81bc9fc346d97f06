/* plugin.h - `health --plugin`: the list of problems as a check of Nagios, Icinga or Checkmk.
 *
 * Such a check writes one line with performance data after a '|', then further lines. Its exit
 * status is 0 for OK, 1 for WARNING, 2 for CRITICAL and 3 for UNKNOWN. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_PLUGIN_H
#define RAFTD_RAFTCTL_CLUSTER_PLUGIN_H

#include "client/command.h"

run_fn plugin_or_health_run;

/* Appends the monitoring plugin's output for an answer to `status`, and returns the plugin's exit
 * status. That is at least WARNING if the cluster tolerates fewer failures than `tolerates`. */
int plugin_put_check_result(const json_t *status, uint64_t tolerates, struct buf *out);

/* Returns true if the command line has --plugin and the command takes that option. Works on the raw
 * arguments, so that it also recognizes a command line with errors. */
bool plugin_is_requested(const struct command *command /* or NULL */, char *const *argv);
/* Prints an error in the format of a monitoring plugin, and returns the plugin's exit status. */
int plugin_print_error(const struct ctl_error *why);

#endif
