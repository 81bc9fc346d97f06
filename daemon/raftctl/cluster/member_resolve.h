/* member_resolve.h - finds the member that a name or an address on the command line means.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_MEMBER_RESOLVE_H
#define RAFTD_RAFTCTL_CLUSTER_MEMBER_RESOLVE_H

#include "client/command.h"

/* Resolves the member name or address in `req->text` to an id, and stores it in `*id`, which is a
 * field of the request. Does nothing if `*id` is already set. Returns 0, -RD_ENOT_FOUND if the
 * cluster certainly has no such member, or another code if that is uncertain or several members
 * match. */
int member_resolve_id(struct ctl *ctl, const struct command *command, struct admin_request *req,
                      uint32_t *id, struct ctl_error *e);

#endif
