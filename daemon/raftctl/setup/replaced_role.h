/* replaced_role.h - the key that records that an invitation replaces a learner.
 *
 * `invite --replace` removes the old member before it invites the new host, and the membership
 * keeps no role of a removed member. So a command that is repeated between these steps needs the
 * key.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_SETUP_REPLACED_ROLE_H
#define RAFTD_RAFTCTL_SETUP_REPLACED_ROLE_H

#include "client/ctl.h"
#include "client/error.h"

/* Sets `is_learner` to whether an earlier run has recorded that the new host `name` replaces a
 * learner. */
int replaced_role_read(struct ctl *ctl, const char *name, bool *is_learner, struct ctl_error *e);
/* Records that the new host `name` replaces a learner, or deletes that key if `is_learner` is
 * false. */
int replaced_role_write(struct ctl *ctl, const char *name, bool is_learner, struct ctl_error *e);

#endif
