/* site_warning.h - warns of a change of the voters after which one site holds the quorum.
 * Threads: any. */
#ifndef RAFTD_RAFTCTL_CLUSTER_SITE_WARNING_H
#define RAFTD_RAFTCTL_CLUSTER_SITE_WARNING_H

#include "client/cluster_view.h"
#include "client/command.h"

struct voter_change { /* 0: no such member */
    uint32_t leaves;  /* the view still lists it */
    uint32_t joins;   /* it may vote already. If the view lacks it, it has no site */
};

/* Appends the warning, or nothing if the change brings no such site about. */
void site_warning_put(const struct cluster_view *v, struct voter_change change, struct buf *out);
/* Prints it after `add-server` or `promote`. */
void advise_of_sites(struct ctl *ctl, const struct invocation *inv, const json_t *answer);

#endif
