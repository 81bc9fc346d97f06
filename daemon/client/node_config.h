/* node_config.h - raftd.conf of this host, for the commands that take --config. Threads: one. */
#ifndef RAFTD_CLIENT_NODE_CONFIG_H
#define RAFTD_CLIENT_NODE_CONFIG_H

#include <limits.h>

#include "client/ctl.h"
#include "client/error.h"
#include "client/options.h"
#include "config/config.h"

/* The file of --config, or the one that raftd reads by default. */
const char *node_config_path(const struct invocation *inv);

/* The file of --ca-key, or tls/ca.key beside the configuration. */
void node_config_ca_key(const struct invocation *inv, char out[PATH_MAX]);

/* Loads that file as raftd does. 0, or a negative code and the error. */
int node_config_load(const struct invocation *inv, struct config *out, struct ctl_error *e);

/* config_load() for a command: the warnings go to stderr, and the first error to `e`. */
int node_config_read(const char *path, const char *const *overrides, uint32_t overrides_count,
                     struct config *out, struct ctl_error *e);

/* Lets `ctl` use the admin socket of `c`, which it borrows. --socket wins, and so does
 * RAFTCTL_SOCKET unless --config is given. */
void node_config_use_socket(struct ctl *ctl, const struct invocation *inv, const struct config *c);

#endif
