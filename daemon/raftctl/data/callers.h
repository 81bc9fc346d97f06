/* callers.h - does a cluster still have a member at this host's address?
 *
 * A host that was reinstalled knows nothing of its cluster, but the other members keep dialling it.
 * A cluster that it founded would run each application a second time. Only a raftd's hello or
 * handshake counts, so a port scan or the probe of a load balancer does not.
 *
 * Threads: one. Errors: 0, or -RD_EALREADY_MEMBER and the error. */
#ifndef RAFTD_RAFTCTL_DATA_CALLERS_H
#define RAFTD_RAFTCTL_DATA_CALLERS_H

#include "base/units.h"
#include "client/ctl.h"
#include "client/error.h"

#define CALLERS_DETAILS                                                                            \
    "If members of a cluster still call this host, as after its reinstallation, the command "      \
    "needs --force. The command listens for such calls for up to 5 s."

/* Listens on the node's port for as long as a call to its address may take. A port that cannot be
 * opened has no callers. */
int callers_listen(const struct ctl *ctl, const struct host_port *listen, const char *address,
                   struct ctl_error *e);

/* Asks the raftd of `ctl`, which has that port. Waits until it has run for that long. */
int callers_ask(struct ctl *ctl, struct ctl_error *e);

#endif
