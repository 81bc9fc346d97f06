/* quorum.h - computes what quorum the cluster would have without one of its members.
 *
 * Pure. Threads: any. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_RULES_QUORUM_H
#define RAFTD_RAFTCTL_MAINTAIN_RULES_QUORUM_H

#include "client/cluster_view.h"
#include "raftctl/maintain/rules/maintenance.h"

struct quorum_scenario { /* a hypothetical change; a field is 0 if it does not apply */
    /* A stopped member still counts for the size of a majority. A voter with bad files cannot stand
     * in for it. */
    uint32_t stopped_id;
    uint32_t removed_id;
    /* Only voters with this entry count, because a voter that has just failed still seems able to
     * write, but stores nothing. */
    uint64_t min_log_index;
};

struct quorum_forecast {
    bool can_write;
    uint32_t failures_tolerated; /* the number of further failures */
    uint32_t
        tolerated_with_all_links; /* failures that would be tolerated if no link were missing */
    uint32_t writable_voters;     /* voters that can write */
    uint32_t
        voters_short_of_space; /* how many more of those voters would need a disk that is not low */
    uint64_t highest_log_index; /* the highest log index among those voters */
};

struct quorum_forecast quorum_simulate(const struct cluster_view *v, struct quorum_scenario c);
/* Returns whether the other voters could write if the member that supplied the view stopped. Only
 * voters that have stored the entry at index `trial` count as confirmed. */
enum quorum_without_member quorum_without_self(const struct cluster_view *v, uint64_t trial);
/* Returns the set of obstacles that damaged files and unsteady voters pose to stopping this
 * member. */
uint32_t quorum_risks_of_stop(const struct cluster_view *v);
/* Returns the set of quorum obstacles (obstacle.h) to the removal or demotion of a member. The
 * rules mirror those of the leader, in core/raft/change.c. */
uint32_t quorum_removal_obstacles(const struct cluster_view *v, uint32_t removed);

#endif
