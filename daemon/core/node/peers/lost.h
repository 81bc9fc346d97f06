/* lost.h - tracks removed members that still dial this node with their old data. A *lost* member is
 * one that `recover` has removed.
 *
 * `recover` keeps the cluster id, so lost members are refused like any removed member. Such a
 * refusal silences a node of any release, unless that node has a leader. So a process that keeps
 * dialing as a member belongs to a second cluster. */
#ifndef RAFTD_CORE_NODE_PEERS_LOST_H
#define RAFTD_CORE_NODE_PEERS_LOST_H

#include "core/node/types.h"

struct node;

struct lost_member {
    raft_id id; /* 0: this row is free */
    struct peer_removed_dialer dialer;
    bool removed_by_recovery; /* see lost_by_recovery() */
    bool has_leader;          /* it has kept dialing for so long that it must have a leader */
    mono_ms first_dial_at, last_dial_at; /* times of the first and last of its consecutive dials */
};

struct lost_members {
    struct lost_member rows[RAFT_MEMBERS_MAX];
};

/* Returns true if the member was removed together with others, which only `recover` does. */
bool lost_by_recovery(const struct node *n, const struct raft_tombstone *gone);
/* Records that this node has refused a removed member. Returns true if that member must have a
 * leader, and so belongs to a second cluster. */
bool lost_record_dial(struct node *n, raft_id id, const struct peer_refusal *ours);
/* Publishes, as a finding, which lost members run without a leader. */
void lost_report_running_members(struct node *n);

#endif
