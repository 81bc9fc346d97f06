/* invite_line.h - what to type if add-server or replace-server cannot add a host.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_INVITE_LINE_H
#define RAFTD_RAFTCTL_CLUSTER_INVITE_LINE_H

#include "client/command.h"

/* `e` is the error of the request. If the new host has no certificate, or no raftd answers there,
 * this adds the line that invites it, or without TLS the settings that it needs. Returns the code of `e`, which stays. */
int invite_line_advise(struct ctl *ctl, const struct admin_request *req, struct ctl_error *e);

#endif
