/* outage.h - finds the running services that a removal or a demotion would leave with nowhere to
 * run. outage.c also makes that check for `transfer`. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_OUTAGE_H
#define RAFTD_RAFTCTL_MAINTAIN_OUTAGE_H

#include "raftctl/maintain/maintain_look.h"

/* Returns true if no leader has reported its applications to the node, as just after an election. */
bool outage_is_unknown(const struct cluster_view *v);
/* These two use the last look, and are about the member of its drain. */
bool outage_of_applications(const struct look *l);
bool outage_of_locks(const struct look *l);
/* Appends the names of those services, and what would happen to them. */
void outage_put(const struct look *l, struct buf *out);

#endif
