/* mesh.h - the links that are missing between members, and how many failures the cluster tolerates
 * without them.
 *
 * Pure. Threads: any. Ownership: plain data. A zeroed struct mesh has no missing links. */
#ifndef RAFTD_CORE_RAFT_MESH_H
#define RAFTD_CORE_RAFT_MESH_H

#include "core/raft/types.h"

enum mesh_outage_age {
    MESH_NOW,     /* the link is down, or its member has not reported on it yet */
    MESH_LASTING, /* the link has been missing for more than a moment */
    MESH_AGES,
};

struct mesh {
    uint32_t count;
    raft_id ids[RAFT_MEMBERS_MAX];
    /* for each member, one bit per member that it cannot send to */
    uint32_t missing_links[MESH_AGES][RAFT_MEMBERS_MAX];
};

struct mesh_voters { /* the usable voters, and the size of a majority */
    uint32_t count, quorum_size;
    raft_id ids[RAFT_VOTERS_MAX];
};

bool mesh_lacks_link(const struct mesh *m, enum mesh_outage_age age, raft_id from, raft_id to);
/* Returns how many of the voters have links to and from the member `id`. If it is one of them, it
 * counts itself. */
uint32_t mesh_reachable_voters(const struct mesh *m, enum mesh_outage_age age,
                               const struct mesh_voters *v, raft_id id);
/* Returns true if the voters can commit writes: they are a majority that includes `leader`, or they
 * can elect a leader. */
bool mesh_can_write(const struct mesh *m, enum mesh_outage_age age, const struct mesh_voters *v,
                    raft_id leader);
/* Returns how many of the voters may fail, whichever they are, without stopping the cluster.
 * `leader` has links to all of them, and is 0 if there is no leader. */
uint32_t mesh_failures_tolerated(const struct mesh *m, enum mesh_outage_age age,
                                 const struct mesh_voters *v, raft_id leader);

#endif
