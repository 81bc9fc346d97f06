/* lost.h - the removed members that still dial this node with their old data.
 *
 * `recover` keeps the cluster id, so the members that it has removed are refused like any removed
 * one. Such a refusal silences a node of each release, unless that node has a leader. So a process
 * that keeps dialling as a member belongs to a second cluster. */
#ifndef RAFTD_CORE_NODE_PEERS_LOST_H
#define RAFTD_CORE_NODE_PEERS_LOST_H

#include "core/node/types.h"

struct node;

struct lost_member {
    raft_id id; /* 0: this row is free */
    struct peer_caller caller;
    bool is_lost;        /* lost_by_recovery() */
    bool has_leader;     /* its calls show that */
    mono_ms first, last; /* of the calls that have followed each other */
};

struct lost {
    struct lost_member rows[RAFT_MEMBERS_MAX];
};

/* Was it removed together with others? Only `recover` does that. */
bool lost_by_recovery(const struct node *n, const struct raft_tombstone *gone);
/* Notes that this node has refused a removed member. True: that member has a leader. */
bool lost_note_call(struct node *n, raft_id id, const struct peer_refusal *ours);
void lost_turn(struct node *n); /* tells the other members which lost ones run without a leader */

#endif
