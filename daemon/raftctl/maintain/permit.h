/* permit.h - reads and writes the permit (core/state/permit.h), the key that names the member in
 * maintenance. It uses only requests that every raftd supports.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_PERMIT_H
#define RAFTD_RAFTCTL_MAINTAIN_PERMIT_H

#include "client/cluster_view.h"
#include "client/command.h"
#include "core/state/permit.h"
#include "raftctl/maintain/rules/maintenance.h"

struct permit_view {             /* zeros: nothing has been read */
    struct cluster_view cluster; /* read after the permit, also after an error */
    struct permit permit;
    uint64_t revision;               /* of the key; 0: it is absent */
    enum permit_ownership ownership; /* a permit that names no current member is free */
};

/* Reads the permit and then the cluster's status into `v`. `how` may set `stale` and
 * `timeout_ms`. */
int permit_read(struct ctl *ctl, struct admin_request how, struct permit_view *v,
                struct ctl_error *e);
void permit_view_done(struct permit_view *v);

/* These two write the permit for this member, or delete it. They fail with `conflict` if the key
 * has changed since it was read. `index` receives the log index of the write. */
int permit_write(struct ctl *ctl, const struct permit_view *v, bool has_failed, uint64_t *index,
                 struct ctl_error *e);
int permit_delete(struct ctl *ctl, const struct permit_view *v, struct ctl_error *e);

/* Appends which member is in maintenance, and for how long. */
void permit_put_holder(const struct permit_view *v, struct buf *out);

/* Runs `maintain --release`, which takes the permit from a member. Returns the exit status. */
run_fn permit_run_release_command;
/* Gives back this member's permit, deletes its maintenance record, and adds `permit` to the answer
 * of `undrain`. Errors are only warnings, because `undrain` does not fail over the permit. */
void permit_return_on_undrain(struct ctl *ctl, json_t *answer);

#endif
