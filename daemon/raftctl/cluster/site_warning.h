/* site_warning.h - warns of a change of the voters after which one site holds the quorum.
 * Threads: any. */
#ifndef RAFTD_RAFTCTL_CLUSTER_SITE_WARNING_H
#define RAFTD_RAFTCTL_CLUSTER_SITE_WARNING_H

#include "client/cluster_view.h"
#include "client/command.h"

struct voter_change {        /* member ids; 0 if there is no such member */
    uint32_t leaving_member; /* the voter that is removed; the view still lists it */
    uint32_t
        joining_member; /* the new voter, which may vote already; it has no site if the view lacks it */
};

/* Appends a warning if the change makes the quorum depend on a single site on which it did not
 * depend before. */
void site_warning_put(const struct cluster_view *v, struct voter_change change, struct buf *out);
/* Prints a warning after `add-server` or `promote` if the quorum now depends on a single site. */
void warn_if_site_holds_quorum(struct ctl *ctl, const struct invocation *inv, const json_t *answer);

#endif
