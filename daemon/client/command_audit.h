/* command_audit.h - sends raftd the audit record of a command that changes the cluster: which user
 * ran it, and how it ended. The command runs even if raftd does not accept the record. Threads:
 * one. */
#ifndef RAFTD_CLIENT_COMMAND_AUDIT_H
#define RAFTD_CLIENT_COMMAND_AUDIT_H

#include "client/command.h"

/* Reports to raftd that the user has started this command. Returns the audit record, which the
 * caller passes to command_audit_end(). */
struct admin_request command_audit_begin(const struct ctl *ctl, const struct invocation *inv);
/* Reports to raftd how the command has ended, and frees the audit record. `status` and `e` are the
 * command's result, as a run_fn returns it. */
void command_audit_end(const struct ctl *ctl, struct admin_request *record, int status,
                       const struct ctl_error *e);

#endif
