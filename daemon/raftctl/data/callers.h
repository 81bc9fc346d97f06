/* callers.h - detects whether a cluster still has a member at this host's address.
 *
 * A host that was reinstalled knows nothing of its cluster, but the other members keep dialling it.
 * If it founded a new cluster, each application would run a second time. Only a raftd's hello or
 * handshake counts, and not a port scan or the probe of a load balancer.
 *
 * Threads: one. Errors: 0, or -RD_EALREADY_MEMBER and the error. */
#ifndef RAFTD_RAFTCTL_DATA_CALLERS_H
#define RAFTD_RAFTCTL_DATA_CALLERS_H

#include "base/units.h"
#include "client/ctl.h"
#include "client/error.h"

#define CALLERS_DETAILS                                                                            \
    "The command listens for up to 5s, and requires --force if members of a cluster still try to " \
    "connect to this host, for example after a reinstallation."

/* Listens on the node's port for as long as a member may take to dial its address, and fails if a
 * raftd connects. Succeeds if the port cannot be opened. */
int callers_check_none_dial_in(const struct ctl *ctl, const struct host_port *listen,
                               const char *address, struct ctl_error *e);

/* Fails if the local raftd, which has the node's port, has been dialled by a cluster's member. It
 * first waits until that raftd has run long enough to notice. */
int callers_check_via_raftd(struct ctl *ctl, struct ctl_error *e);

#endif
