/* hosts.h - gathers the table of the applications (table.h). A follower tells its row with each
 * question for the leader's report, and that report tells all (leader_report.h). The last row of a
 * silent member is kept. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_HOSTS_H
#define RAFTD_CORE_NODE_LEADERSHIP_HOSTS_H

#include "core/node/leadership/table.h"

struct node;

enum { HOSTS_SOURCES = 7 };

struct hosts {
    struct application_table table;
    uint64_t taken;                  /* rows so far */
    uint64_t sources[HOSTS_SOURCES]; /* of the table */
};

void hosts_take(struct node *n, raft_id id, struct peer_host host, struct blob *row); /* borrowed */
struct blob *hosts_row(const struct node *n, raft_id id); /* one reference; NULL: it tells none */
void hosts_turn(struct node *n); /* before the table is read, and before a hand-over begins */

#endif
