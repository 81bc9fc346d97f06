/* lag.h - detects whether this follower keeps up with its leader. See node_is_behind().
 *
 * The follower records how far the leader is, and measures how long it takes to get there. So the
 * cause does not matter: a disk that hangs or is full, a snapshot, a slow link or a long log. */
#ifndef RAFTD_CORE_NODE_PEERS_LAG_H
#define RAFTD_CORE_NODE_PEERS_LAG_H

#include "core/raft/raft.h"

struct node;

/* A position of the leader. A heartbeat names no commit index above the follower's log, so the
 * leader's log counts too. */
struct lag_position {
    raft_index commit; /* the follower has to apply up to here */
    raft_index
        leader_durable_index; /* durable on the leader; the follower has to receive up to here */
};

struct lag {
    raft_term term;
    struct lag_position
        latest_position; /* the highest position that this term's leader has reported */
    struct lag_position awaited_position; /* `latest_position` at the time `awaited_since` */
    mono_ms awaited_since;
    bool is_behind;
    raft_index catch_up_index; /* the leader's last entry when the present contact began */
    mono_ms leader_heard_at;
    /* since when this node hears a leader without having a link to it; otherwise 0 */
    mono_ms unlinked_since;
};

/* Records the leader's position from its message `m`. Call it after the core has handled the
 * message. */
void lag_record_leader_position(struct node *n, const struct raft_msg *m);
void lag_turn(struct node *n);

#endif
