/* leader_report.h - the leader's report on all members: their progress, whether they answer,
 * their disks. Followers ask for it, so all nodes show the same. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_LEADER_REPORT_H
#define RAFTD_CORE_NODE_LEADERSHIP_LEADER_REPORT_H

#include "core/node/types.h"

struct node;

struct node_ask_slot { /* a client that waits for a fresh report */
    uint64_t token;
    mono_ms deadline;
    raft_id asked; /* the leader that was asked; 0: none yet */
    /* seq of the first question to it. The answer to this question or a later one is fresh */
    uint64_t round;
    mono_ms retry_at; /* when to ask again */
};

struct leader_report {
    struct node_ask_slot *asks;
    uint32_t count, capacity;
    uint64_t start;            /* random: the questions of this process have a higher seq */
    uint64_t round;            /* seq of the last question */
    struct peer_progress told; /* the last report */
    raft_id told_by;           /* 0: there is no report, or it is outdated */
    mono_ms told_at;
    /* the leader of this term that was last asked without a client's request */
    raft_id refreshed_by;
    raft_term refreshed_term;
    raft_index refreshed_membership;
    mono_ms refresh_at; /* when to ask it again */
};

void report_init(struct node *n); /* chooses where the numbers of this process's questions begin */
/* Takes what a follower tells with its question, and queues the report for it. Returns that report, which the caller may
 * complete; NULL: the sender is no member. */
struct peer_progress *report_on_ask(struct node *n, raft_id from,
                                    const struct peer_progress_ask *ask);
/* Keeps the leader's report, and answers the clients for which it is fresh. */
void report_on_answer(struct node *n, raft_id from, const struct peer_progress *p);
void report_turn(struct node *n); /* asks the leader if that is due, and ends overdue requests */
void report_has_news(struct node *n); /* the leader is told at once */
void report_lost(struct node *n,
                 raft_id peer); /* a link has ended, so questions on it are repeated */
bool report_cancel(struct node *n, uint64_t token); /* false: that client does not wait */
void report_free(struct node *n);                   /* frees the list of waiting clients */
mono_ms report_deadline(const struct node *n);      /* of the next question or timeout */
/* The last report, if it is from the current leader and recent; else NULL. */
const struct peer_progress *report_told(const struct node *n, mono_ms now);

#endif
