/* link_reports.h - which links each member lacks. A follower sends its missing links with each
 * request for the leader's report, and that report has those of all members (leader_report.h). So
 * this knowledge survives a change of the leader. */
#ifndef RAFTD_CORE_NODE_PEERS_LINK_REPORTS_H
#define RAFTD_CORE_NODE_PEERS_LINK_REPORTS_H

struct link_report {
    raft_id id;
    raft_index member_session;               /* needed because an id can be added again */
    struct peer_missing_links missing_links; /* as that member has reported */
    /* since when this node lacks a link to the member while it answers the leader; otherwise 0 */
    mono_ms link_missing_since;
};

struct link_reports {
    struct link_report rows[RAFT_MEMBERS_MAX];
    uint32_t count;
    /* index of the membership for which the core has the mesh; 0 if the mesh has changed since */
    raft_index mesh_membership_index;
};

struct handover_link_gain {
    raft_id voter;
    uint32_t regained_count; /* members that the voter reaches, and this leader does not */
    raft_id regained_member; /* one of them */
    bool
        cuts_off_a_member; /* the voter lacks a link that this leader has; the other fields are then 0 */
};

/* Returns this node's missing links, for its request to the leader. The last argument is the
 * leader's last report, or NULL. */
struct peer_missing_links link_reports_update_own(struct node *n,
                                                  const struct peer_progress *reported);
void link_reports_store(struct node *n, raft_id id, const struct peer_missing_links *links);
struct peer_missing_links link_reports_of_member(const struct node *n, raft_id id);
/* Returns true if the member `from` has reported its link to `to` as up (if `is_up`) or as down (if
 * not). */
bool link_reports_confirm_state(const struct node *n, raft_id from, raft_id to, bool is_up);
void link_reports_on_link_up(struct node *n, raft_id id);
/* On the leader, passes changes of the missing links to the consensus core. It runs after all
 * changes of the membership. */
void link_reports_turn(struct node *n);
void link_reports_build_mesh(const struct node *n, struct mesh *out);
/* Returns which cut-off members would have a leader again if this voter, which answers, led in
 * place of this node. If another member would lose its leader, only `cuts_off_a_member` is set. */
struct handover_link_gain link_reports_handover_gain(const struct node *n, raft_id voter);

#endif
