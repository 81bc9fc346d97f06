/* node_config.h - raftd.conf of this host, for the commands that take --config. Threads: one. */
#ifndef RAFTD_CLIENT_NODE_CONFIG_H
#define RAFTD_CLIENT_NODE_CONFIG_H

#include <limits.h>

#include "client/ctl.h"
#include "client/error.h"
#include "client/options.h"
#include "config/config.h"

/* Returns the path given by --config, or the file that raftd reads by default. */
const char *node_config_path(const struct invocation *inv);

/* Writes the path of the CA's key to `out`: --ca-key, or tls/ca.key beside the configuration
 * file. */
void node_config_ca_key_path(const struct invocation *inv, char out[PATH_MAX]);

/* Loads the file of node_config_path() as raftd does. Returns 0, or a negative code with `e` filled
 * in. */
int node_config_load(const struct invocation *inv, struct config *out, struct ctl_error *e);

/* Loads a configuration with config_load(). Prints the warnings to stderr, and puts the first error
 * into `e`. */
int node_config_load_path(const char *path, const char *const *overrides, uint32_t overrides_count,
                          struct config *out, struct ctl_error *e);

/* Makes `ctl` use the admin socket of the configuration `c`, whose string it borrows. --socket
 * takes precedence, and so does RAFTCTL_SOCKET unless --config is given. */
void node_config_use_socket(struct ctl *ctl, const struct invocation *inv, const struct config *c);

#endif
