/* hosts.h - gathers the table of the applications (table.h). A follower tells its row with each
 * question for the leader's report, and that report tells all (leader_report.h). The last row of a
 * silent member is kept, also by a node that has never met it. Leaders with different tables could
 * pass the leadership back and forth. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_HOSTS_H
#define RAFTD_CORE_NODE_LEADERSHIP_HOSTS_H

#include "core/node/leadership/table.h"

struct node;

enum { HOSTS_SOURCES = 8 };

struct told_host {
    raft_id id; /* 0: this place is free */
    struct peer_host host;
    struct blob *row;     /* of its applications; one reference owned. NULL: not told */
    mono_ms at;           /* when those were told */
    raft_term term;       /* in which this node led then; 0: it did not lead */
    mono_ms steady_since; /* in that term, it has asked in time and could write since then */
};

struct hosts {
    struct told_host told[RAFT_MEMBERS_MAX];
    struct application_table table;
    uint64_t taken;                  /* rows so far */
    uint64_t sources[HOSTS_SOURCES]; /* of the table */
};

/* Keeps what a member has told. The row is borrowed. */
void hosts_take(struct node *n, raft_id id, struct peer_host host, struct blob *row);
void hosts_forget(struct node *n, raft_id id); /* drops what that member has told */
void hosts_free(struct node *n);               /* frees all rows */
/* Returns what that member has told last. It is empty if the member has told nothing. */
struct told_host hosts_told(const struct node *n, raft_id id);
/* Returns one reference to the row of that member, with its ages of now; NULL: it tells none. */
struct blob *hosts_row(const struct node *n, raft_id id);
/* Brings the table up to date. Call it before the table is read, and before a hand-over begins. */
void hosts_turn(struct node *n);

#endif
