/* member_word.h - finds the member that a name or an address on the command line means.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_MEMBER_WORD_H
#define RAFTD_RAFTCTL_CLUSTER_MEMBER_WORD_H

#include "client/command.h"

/* If `*id`, a field of the request, is 0, it gets the member that the request's `text` means.
 * -RD_ENOT_FOUND says that the cluster has no such member now. If that is not certain, or if
 * several fit, the code is another one. */
int member_word_resolve(struct ctl *ctl, const struct command *command, struct admin_request *req,
                        uint32_t *id, struct ctl_error *e);

#endif
