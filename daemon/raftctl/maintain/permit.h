/* permit.h - reads and writes the permit (core/state/permit.h) with requests that each raftd has.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_PERMIT_H
#define RAFTD_RAFTCTL_MAINTAIN_PERMIT_H

#include "client/cluster_view.h"
#include "client/command.h"
#include "core/state/permit.h"
#include "raftctl/maintain/rules/maintenance.h"

struct permit_view {             /* zeros: nothing has been read */
    struct cluster_view cluster; /* it is newer than the permit, also after an error */
    struct permit permit;
    uint64_t revision;             /* of the key; 0: it is absent */
    enum maintenance_permit whose; /* a void permit is free */
};

/* `how` may have `stale` and `timeout_ms`. */
int permit_read(struct ctl *ctl, struct admin_request how, struct permit_view *v,
                struct ctl_error *e);
void permit_view_done(struct permit_view *v);

/* These two fail with `conflict` if the key has changed since it was read. `index` gets that of the
 * entry. */
int permit_write(struct ctl *ctl, const struct permit_view *v, uint64_t *index,
                 struct ctl_error *e);
int permit_delete(struct ctl *ctl, const struct permit_view *v, struct ctl_error *e);

void permit_put_holder(const struct permit_view *v, struct buf *out); /* with the age */

/* `maintain --release`. Returns the exit status. */
run_fn permit_release;
/* For `undrain`, which does not fail because of the permit. Adds `permit` to its answer. */
void permit_end_own(struct ctl *ctl, json_t *answer);

#endif
