/* leader_report.h - the leader's report on all members: their progress, whether they answer,
 * their disks. Followers ask for it, so all nodes show the same. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_LEADER_REPORT_H
#define RAFTD_CORE_NODE_LEADERSHIP_LEADER_REPORT_H

#include "core/node/types.h"

struct node;

struct report_waiter { /* a client that waits for a fresh report */
    uint64_t token;
    mono_ms deadline;
    raft_id asked_leader; /* the leader that was asked; 0 if none yet */
    /* seq of the first request to that leader. The answer to it, or to a later request, is
     * fresh. */
    uint64_t first_request_seq;
    mono_ms retry_at; /* when to ask again */
};

struct leader_report {
    struct report_waiter *waiters;
    uint32_t waiters_count, waiters_capacity;
    uint64_t initial_seq;          /* random; the requests of this process have a higher seq */
    uint64_t last_request_seq;     /* seq of the last request */
    struct peer_progress received; /* the last report */
    raft_id received_from;         /* its sender; 0 if there is no report, or it is outdated */
    mono_ms received_at;
    /* The leader, term and membership at the time of the last request for a report. */
    raft_id last_asked_leader;
    raft_term last_asked_term;
    raft_index last_asked_membership;
    enum stop_phase last_sent_stop_phase;
    mono_ms refresh_at; /* when to ask the leader again */
};

/* Chooses the random sequence number at which this process starts its requests for the leader's
 * report. */
void report_init(struct node *n);
/* Handles a follower's request for the leader's report: stores what the follower sent, and queues
 * the report for it. Returns the queued report, which the caller may complete, or NULL if the
 * sender is not a member. */
struct peer_progress *report_on_request(struct node *n, raft_id from,
                                        const struct peer_progress_ask *ask);
/* Queues the report for a member, as an answer to its request `seq`, and returns it. */
struct peer_progress *report_send(struct node *n, raft_id to, uint64_t seq);
/* Stores a report from the leader, and answers the waiting clients for which it is fresh enough. */
void report_on_answer(struct node *n, raft_id from, const struct peer_progress *p);
/* Asks the leader for its report if that is due, and fails client requests that are overdue. */
void report_turn(struct node *n);
/* Makes the next request to the leader due now, so that the leader learns of local changes at
 * once. */
void report_refresh_now(struct node *n);
/* Handles the loss of the link to `peer`: requests for a report that were sent on it are
 * repeated. */
void report_on_link_lost(struct node *n, raft_id peer);
/* Cancels a client's wait for a fresh report. Returns false if no client with this token is
 * waiting. */
bool report_cancel_waiter(struct node *n, uint64_t token);
void report_free(struct node *n); /* Frees the list of clients that wait for a report. */
/* Returns when the next request for a report is due, or a waiting client times out. */
mono_ms report_deadline(const struct node *n);
/* Returns the last report if it is recent and from the current leader, and NULL otherwise. */
const struct peer_progress *report_from_leader(const struct node *n, mono_ms now);

#endif
