/* node_config.h - raftd.conf of this host, for the commands that take --config. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLIENT_NODE_CONFIG_H
#define RAFTD_RAFTCTL_CLIENT_NODE_CONFIG_H

#include "config/config.h"
#include "raftctl/client/ctl.h"
#include "raftctl/client/error.h"
#include "raftctl/client/options.h"

/* The file of --config, or the one that raftd reads by default. */
const char *node_config_path(const struct invocation *inv);

/* Loads that file as raftd does. 0, or a negative code and the error. */
int node_config_load(const struct invocation *inv, struct config *out, struct ctl_error *e);

/* Makes an error of the lines that config_load() wrote to `errors`. Returns its code. */
int node_config_fail(struct buf *errors, struct ctl_error *e);

/* Lets `ctl` use the admin socket of `c`, which it borrows. --socket wins, and so does
 * RAFTCTL_SOCKET unless --config is given. */
void node_config_use_socket(struct ctl *ctl, const struct invocation *inv, const struct config *c);

#endif
