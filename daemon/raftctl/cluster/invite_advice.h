/* invite_advice.h - suggests a `raftctl invite` command if add-server or replace-server cannot
 * add a host. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_INVITE_ADVICE_H
#define RAFTD_RAFTCTL_CLUSTER_INVITE_ADVICE_H

#include "client/command.h"

/* Adds advice to `e`, the error of a failed request to add a host, if that host has no certificate
 * or no raftd answers there. The advice is the command that invites the host or, without TLS, the
 * settings that the host needs. Returns the unchanged code of `e`. */
int invite_advice_add(struct ctl *ctl, const struct admin_request *req, struct ctl_error *e);

#endif
