/* lag.h - whether this follower keeps up with its leader. See node_is_behind().
 *
 * The follower notes how far the leader is, and measures how long it takes to get there. So the
 * cause does not matter: a disk that hangs or is full, a snapshot, a slow link or a long log. */
#ifndef RAFTD_CORE_NODE_PEERS_LAG_H
#define RAFTD_CORE_NODE_PEERS_LAG_H

#include "core/raft/raft.h"

struct node;

/* A heartbeat names no commit index above the follower's log. So the leader's log counts, too. */
struct lag_mark {
    raft_index commit; /* the follower has to apply it */
    raft_index saved;  /* durable on the leader: the follower has to receive it */
};

struct lag {
    raft_term term;
    struct lag_mark heard;   /* the highest numbers of that term's leader */
    struct lag_mark awaited; /* `heard` at the time `since` */
    mono_ms since;
    bool is_long;
    mono_ms unlinked_since; /* it hears a leader, but has no link to it; 0: it is not so */
};

void lag_note(struct node *n, const struct raft_msg *m); /* after the core has taken it */
void lag_turn(struct node *n);

#endif
