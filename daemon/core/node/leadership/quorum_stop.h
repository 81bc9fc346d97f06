/* quorum_stop.h - a voter whose stop would end the quorum first lets the supervised programs stop
 * in the planned way.
 *
 * Only the leader decides, so two voters cannot count on each other. A member sends its phase with
 * each request for the leader's report (leader_report.h). The report has the decision for that
 * member, and what the programs on all members have to do. Nothing is stored: a new leader counts
 * only on the voters that have reported to it, and decides again. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_QUORUM_STOP_H
#define RAFTD_CORE_NODE_LEADERSHIP_QUORUM_STOP_H

#include "core/node/types.h"

struct node;

struct member_stop { /* what this leader knows of another member's stop */
    raft_id id;      /* 0 if this slot is free */
    raft_term term;  /* the record is valid only for this term and this process of the member */
    uint64_t process;
    uint64_t request_seq; /* of the member's last request for a report */
    enum stop_phase phase;
    bool is_host_shutting_down;
    bool needs_report; /* a decision has changed since its last report */
};

struct quorum_stop {
    enum stop_phase phase;    /* of this node; STOP_PHASE_UNKNOWN until it is asked to stop */
    bool is_agreed;           /* as in struct node_stop */
    mono_ms wait_deadline;    /* this node waits at most until then */
    uint32_t wait_ms;         /* the whole length of that wait */
    mono_ms silence_deadline; /* it stops waiting then, unless a leader confirms the wait */
    struct cluster_stop cluster;
    mono_ms cluster_expires_at; /* `cluster` ends then, unless a leader confirms it */
    mono_ms next_lock_poll_at;
    struct member_stop members[RAFT_MEMBERS_MAX];
};

/* Returns the phase that this node reports to the leader. */
enum stop_phase quorum_stop_phase_to_report(const struct node *n);
/* Records the phase in a member's request for the report, if this node leads. */
void quorum_stop_on_request(struct node *n, raft_id from, const struct peer_progress_ask *ask);
/* Adds this leader's decisions to its report for member `to`. */
void quorum_stop_fill_report(struct node *n, raft_id to, struct peer_progress *report);
/* Adopts the decisions in a report of the current leader. */
void quorum_stop_on_report(struct node *n, const struct peer_progress *report);
/* Returns the record of a member that has not been sent the last decisions, or NULL if there is
 * none. Each record is returned once. */
const struct member_stop *quorum_stop_take_uninformed(struct node *n);
/* Makes the leader's decisions, and ends this node's own wait if that is due. */
void quorum_stop_turn(struct node *n);
mono_ms quorum_stop_deadline(const struct node *n);

#endif
