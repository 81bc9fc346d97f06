/* hosts.h - gathers the table of the applications (table.h). A follower tells its row with each
 * question for the leader's report, and that report tells all (leader_report.h). The last row of a
 * silent member is kept, also by a node that has never met it. Leaders with different tables could
 * pass the leadership back and forth. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_HOSTS_H
#define RAFTD_CORE_NODE_LEADERSHIP_HOSTS_H

#include "core/node/leadership/table.h"

struct node;

enum { HOSTS_SOURCES = 7 };

struct told_host {
    raft_id id; /* 0: this place is free */
    struct peer_host host;
    struct blob *row; /* of its applications; one reference owned. NULL: not told */
    mono_ms at;       /* when those were told */
    raft_term term;   /* in which this node led then; 0: it did not lead */
};

struct hosts {
    struct told_host told[RAFT_MEMBERS_MAX];
    struct application_table table;
    uint64_t taken;                  /* rows so far */
    uint64_t sources[HOSTS_SOURCES]; /* of the table */
};

void hosts_take(struct node *n, raft_id id, struct peer_host host, struct blob *row); /* borrowed */
void hosts_forget(struct node *n, raft_id id);
void hosts_free(struct node *n);
raft_term hosts_told_in(const struct node *n, raft_id id); /* see told_host.term */
struct blob *hosts_row(const struct node *n, raft_id id);  /* one reference; NULL: it tells none */
void hosts_turn(struct node *n); /* before the table is read, and before a hand-over begins */

#endif
