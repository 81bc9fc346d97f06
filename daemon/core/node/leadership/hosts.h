/* hosts.h - builds the application table (application_table.h) from what the members report. A
 * follower sends its instance list with each request for the leader's report, and that report
 * passes all lists on (leader_report.h). The last list of a silent member is kept, even by a node
 * that has never met the member, because leaders with different tables could pass the leadership
 * back and forth. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_HOSTS_H
#define RAFTD_CORE_NODE_LEADERSHIP_HOSTS_H

#include "core/node/leadership/application_table.h"

struct node;

enum { HOSTS_SOURCES = 8 };

struct reported_host {
    raft_id id; /* 0 if this slot is free */
    struct peer_host host;
    struct blob *instance_list; /* its instance list (one reference); NULL if not reported */
    mono_ms reported_at;        /* when `host` and `instance_list` were reported */
    raft_term received_in_term; /* the term that this node led at that time; 0 if it did not lead */
    mono_ms reliable_since;     /* since when, in that term, it has asked in time and could write */
};

struct hosts {
    struct reported_host member_reports[RAFT_MEMBERS_MAX];
    struct application_table application_table;
    uint64_t change_count;                /* counts the changes of `member_reports` */
    uint64_t table_inputs[HOSTS_SOURCES]; /* the inputs from which the table was built */
};

/* Stores the host summary and the instance list that a member has reported. Takes its own reference
 * to `row`. */
void hosts_store_report(struct node *n, raft_id id, struct peer_host host, struct blob *row);
/* Drops the host summary and the instance list that a member has reported. */
void hosts_forget_report(struct node *n, raft_id id);
void hosts_free(struct node *n); /* Frees the stored instance lists of all members. */
/* Returns what a member last reported about its host. The result is empty if it has reported
 * nothing. */
struct reported_host hosts_last_report(const struct node *n, raft_id id);
/* Returns a new reference to a member's instance list, with the ages brought up to date, or NULL if
 * the member has reported none. */
struct blob *hosts_instance_list(const struct node *n, raft_id id);
/* Brings the application table up to date. Call it before the table is read, and before a handover
 * begins. */
void hosts_update_table(struct node *n);

#endif
