/* drops.h - when each member has dropped out recently. The leader counts, and its report tells all
 * (leader_report.h). So the count outlasts a leader. node.h has the view. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_DROPS_H
#define RAFTD_CORE_NODE_LEADERSHIP_DROPS_H

#include "core/node/types.h"

struct node;

struct member_drops {
    raft_id id;
    raft_index session;     /* an id can be added again */
    struct peer_drops told; /* with the ages as of `at` */
    mono_ms at;
};

struct drops {
    struct member_drops rows[RAFT_MEMBERS_MAX];
    mono_ms sound_since; /* this leader has had a majority without a break; 0: it has none */
};

void drops_turn(struct node *n); /* counts the members that have just dropped out */
struct peer_drops drops_of(const struct node *n, raft_id id);                /* as of now */
void drops_take(struct node *n, raft_id id, const struct peer_drops *drops); /* keeps them */
/* On the leader: returns true if another member that answers has a link to this one. */
bool drops_is_reached_by_another(const struct node *n, raft_id id);

#endif
