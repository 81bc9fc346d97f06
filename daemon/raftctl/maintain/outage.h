/* outage.h - finds the running services that a removal or a demotion would leave with nowhere to
 * run. outage.c also makes that check for `transfer`. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_OUTAGE_H
#define RAFTD_RAFTCTL_MAINTAIN_OUTAGE_H

#include "raftctl/maintain/observation.h"

/* Returns true if no leader has reported its applications to the node, as just after an
 * election. */
bool outage_lacks_leader_report(const struct cluster_view *v);
/* These two return true if an application, or the service of a lock, would have nowhere to run
 * without the member of `l->drain`. They use the last poll. */
bool outage_hits_application(const struct observation *l);
bool outage_hits_lock_service(const struct observation *l);
/* Appends a message that names the services which would have nowhere to run without the member. */
void outage_describe(const struct observation *l, struct buf *out);

#endif
