/* hosts.h - on which members the applications of the leader could run, and whether they run. A
 * follower tells the leader with each question for its report, and that report tells all
 * (leader_report.h). */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_HOSTS_H
#define RAFTD_CORE_NODE_LEADERSHIP_HOSTS_H

#include "core/node/types.h"

struct node;

void hosts_take(struct node *n, raft_id id, struct peer_host host);
/* Leader: the ranks before this one count for a move to that member, and for the views. */
enum application_rank hosts_counted_ranks(const struct node *n, struct peer_host host);
enum application_state hosts_application_state(const struct node *n); /* leader */
void hosts_tell_core(struct node *n); /* before a hand-over begins */

#endif
