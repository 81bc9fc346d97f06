/* replaced_role.h - the key that says that an invitation is to replace a learner.
 *
 * `invite --replace` removes the old member before it invites the new host, and the membership
 * keeps no role of a removed member. So a repeat that comes between these steps needs the key.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_SETUP_REPLACED_ROLE_H
#define RAFTD_RAFTCTL_SETUP_REPLACED_ROLE_H

#include "client/ctl.h"
#include "client/error.h"

/* `name` is that of the new host. */
int replaced_role_read(struct ctl *ctl, const char *name, bool *is_learner, struct ctl_error *e);
/* Stores the key for a learner, and otherwise deletes it. */
int replaced_role_write(struct ctl *ctl, const char *name, bool is_learner, struct ctl_error *e);

#endif
