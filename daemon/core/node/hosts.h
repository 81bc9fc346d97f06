/* hosts.h - on which members the application of the leader could run. A follower tells the leader
 * with each question for its report, and that report tells all (leader_report.h). */
#ifndef RAFTD_CORE_NODE_HOSTS_H
#define RAFTD_CORE_NODE_HOSTS_H

#include "core/node/types.h"

struct node;

void hosts_take(struct node *n, raft_id id, struct peer_host host);
void hosts_tell_ranks(struct node *n); /* to the core, before a hand-over begins */

#endif
