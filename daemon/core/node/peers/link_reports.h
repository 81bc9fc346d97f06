/* link_reports.h - which links each member lacks. A follower tells the leader with each question
 * for its report, and that report tells all (leader_report.h). So the knowledge outlasts a
 * leader. */
#ifndef RAFTD_CORE_NODE_PEERS_LINK_REPORTS_H
#define RAFTD_CORE_NODE_PEERS_LINK_REPORTS_H

struct link_report {
    raft_id id;
    raft_index session;      /* an id can be added again */
    struct peer_links links; /* as that member has told */
    mono_ms lacked_since;    /* by this node, while that member answers the leader; 0: it is not */
};

struct link_reports {
    struct link_report rows[RAFT_MEMBERS_MAX];
    uint32_t count;
    raft_index told_core; /* the membership for which the core has the mesh; 0: it has changed */
};

struct link_gain {
    raft_id voter;
    uint32_t count; /* members that it reaches, and this leader does not */
    raft_id member; /* one of them */
    bool loses_one; /* it lacks a link that this leader has. The rest is then 0 */
};

/* Of this node, for a question. `told` is the leader's last report, or NULL. */
struct peer_links link_reports_own(struct node *n, const struct peer_progress *told);
void link_reports_take(struct node *n, raft_id id, const struct peer_links *links);
struct peer_links link_reports_of(const struct node *n, raft_id id);
/* Has the member `from` reported that its link to `to` is up, or with a false `is_up` that it is
 * down? */
bool link_reports_say(const struct node *n, raft_id from, raft_id to, bool is_up);
void link_reports_up(struct node *n, raft_id id);
void link_reports_turn(struct node *n); /* after all changes of the membership */
void link_reports_mesh(const struct node *n, struct mesh *out);
/* If this voter, which answers, led in place of this node. Zeros: a member would lose its leader. */
struct link_gain link_reports_gain(const struct node *n, raft_id voter);

#endif
