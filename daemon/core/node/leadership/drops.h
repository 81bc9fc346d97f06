/* drops.h - records when each member has recently stopped answering ("dropped out"). The leader
 * counts the drops and sends them to all members in its report (leader_report.h), so the count
 * survives a change of leader. node.h declares the queries. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_DROPS_H
#define RAFTD_CORE_NODE_LEADERSHIP_DROPS_H

#include "core/node/types.h"

struct node;

struct member_dropouts {
    raft_id id;
    raft_index membership_session;     /* distinguishes members that were added with the same id */
    struct peer_dropouts dropout_ages; /* the ages are relative to `stored_at` */
    mono_ms stored_at;
};

struct dropout_table {
    struct member_dropouts by_member[RAFT_MEMBERS_MAX];
    mono_ms majority_since; /* since when this leader has had a majority; 0 if it has none */
};

/* On the leader, records the members that have just stopped answering. Call it in each turn. */
void drops_turn(struct node *n);
/* Returns the recent times at which a member stopped answering, as ages from now. */
struct peer_dropouts drops_of_member(const struct node *n, raft_id id);
/* Stores the list of times at which a member stopped answering. Ignores an id that is no member. */
void drops_store(struct node *n, raft_id id, const struct peer_dropouts *drops);
/* On the leader, returns true if another member that answers has a link to member `id`. */
bool drops_is_reached_by_another(const struct node *n, raft_id id);

#endif
