/* quorum.h - the cluster without one of its members.
 *
 * Pure. Threads: any. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_RULES_QUORUM_H
#define RAFTD_RAFTCTL_MAINTAIN_RULES_QUORUM_H

#include "client/cluster_view.h"
#include "raftctl/maintain/rules/maintenance.h"

struct quorum_case { /* 0: no such member or entry */
    /* It still counts for the size of a majority. A voter with bad files is no reserve for it */
    uint32_t stopped;
    uint32_t removed;
    /* Only voters with this entry count. One that has just failed still looks able, but stores
     * nothing. */
    uint64_t index;
};

struct quorum {
    bool writes;
    uint32_t tolerates;      /* further failures */
    uint32_t with_all_links; /* it would tolerate so many if no link were missing */
    uint32_t able;           /* voters that can write */
    uint32_t lacks_space;    /* so many more of them would need a disk that is not low */
    uint64_t last;           /* the highest index that one of them has */
};

struct quorum quorum_in(const struct cluster_view *v, struct quorum_case c);
/* May the member that has answered stop? `trial` is as `index` above. */
enum maintenance_quorum quorum_without_self(const struct cluster_view *v, uint64_t trial);
/* What the problems of the members have against that stop, as a set of obstacles. */
uint32_t quorum_risks_of_stop(const struct cluster_view *v);
/* Of a removal or demotion, as a set of raftctl/maintain/rules/obstacle.h. The rules are the leader's, in
 * core/raft/change.c. */
uint32_t quorum_obstacles(const struct cluster_view *v, uint32_t removed);

#endif
