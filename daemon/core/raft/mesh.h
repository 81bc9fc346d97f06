/* mesh.h - which members lack a link to which, and how many failures a cluster tolerates with that.
 *
 * Pure. Threads: any. Ownership: plain data. Zeros: no link is missing. */
#ifndef RAFTD_CORE_RAFT_MESH_H
#define RAFTD_CORE_RAFT_MESH_H

#include "core/raft/types.h"

enum mesh_age {
    MESH_NOW,     /* the link is down, or its member has not reported on it yet */
    MESH_LASTING, /* and that is more than a moment */
    MESH_AGES,
};

struct mesh {
    uint32_t count;
    raft_id ids[RAFT_MEMBERS_MAX];
    uint32_t lacks[MESH_AGES][RAFT_MEMBERS_MAX]; /* bits for the members that it cannot send to */
};

struct mesh_voters { /* that count */
    uint32_t count, need;
    raft_id ids[RAFT_VOTERS_MAX];
};

bool mesh_lacks(const struct mesh *m, enum mesh_age age, raft_id from, raft_id to);
/* How many of the voters have links to and from this member. It counts itself, if it is one. */
uint32_t mesh_reach(const struct mesh *m, enum mesh_age age, const struct mesh_voters *v,
                    raft_id id);
/* `leader` is one of the voters, or they can elect one. */
bool mesh_writes(const struct mesh *m, enum mesh_age age, const struct mesh_voters *v,
                 raft_id leader);
/* So many of the voters may fail, whichever they are. `leader` has links to all of them; 0:
 * none. */
uint32_t mesh_tolerates(const struct mesh *m, enum mesh_age age, const struct mesh_voters *v,
                        raft_id leader);

#endif
