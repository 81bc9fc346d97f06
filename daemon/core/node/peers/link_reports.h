/* link_reports.h - which links each member lacks. A follower sends its missing links with each
 * request for the leader's report, and that report has those of all members (leader_report.h). So
 * this knowledge survives a change of the leader. */
#ifndef RAFTD_CORE_NODE_PEERS_LINK_REPORTS_H
#define RAFTD_CORE_NODE_PEERS_LINK_REPORTS_H

struct link_report {
    raft_id id;
    raft_index session;      /* needed because an id can be added again */
    struct peer_links links; /* as that member has reported */
    /* since when this node lacks a link to the member while it answers the leader; otherwise 0 */
    mono_ms lacked_since;
};

struct link_reports {
    struct link_report rows[RAFT_MEMBERS_MAX];
    uint32_t count;
    /* index of the membership for which the core has the mesh; 0 if the mesh has changed since */
    raft_index core_mesh_index;
};

struct link_gain {
    raft_id voter;
    uint32_t count; /* members that the voter reaches, and this leader does not */
    raft_id member; /* one of them */
    bool loses_one; /* the voter lacks a link that this leader has; the other fields are then 0 */
};

/* Returns this node's missing links, for its request to the leader. The last argument is the
 * leader's last report, or NULL. */
struct peer_links link_reports_own(struct node *n, const struct peer_progress *reported);
void link_reports_store(struct node *n, raft_id id, const struct peer_links *links);
struct peer_links link_reports_of(const struct node *n, raft_id id);
/* Returns true if the member `from` has reported its link to `to` as up (if `is_up`) or as down (if
 * not). */
bool link_reports_confirm(const struct node *n, raft_id from, raft_id to, bool is_up);
void link_reports_up(struct node *n, raft_id id);
/* On the leader, passes changes of the missing links to the consensus core. It runs after all
 * changes of the membership. */
void link_reports_turn(struct node *n);
void link_reports_mesh(const struct node *n, struct mesh *out);
/* Returns which cut-off members would have a leader again if this voter, which answers, led in
 * place of this node. If another member would lose its leader, only `loses_one` is set. */
struct link_gain link_reports_gain(const struct node *n, raft_id voter);

#endif
