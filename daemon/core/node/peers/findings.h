/* findings.h - problems that only one member can know of, such as its own deleted files.
 *
 * A follower tells its findings with each question for the leader's report, and that report has
 * those of all members. The last findings of a silent member are kept. */
#ifndef RAFTD_CORE_NODE_PEERS_FINDINGS_H
#define RAFTD_CORE_NODE_PEERS_FINDINGS_H

#include "core/node/types.h"

struct node;

struct findings {
    struct peer_finding *items;
    uint32_t count, capacity;
    bool has_news; /* this node has changed its own since it has last told them */
    struct onsets onsets;
    struct service_table services;
};

void findings_free(struct node *n);
/* Returns the findings that this node tells: a leader's has those of all members. The caller gets
 * the references. */
struct peer_problems findings_tell(const struct node *n);
/* Takes what a follower has told in its question, or the leader in its report. It is borrowed. */
void findings_take(struct node *n, raft_id from, const struct peer_problems *told, bool is_report);
bool findings_take_news(struct node *n); /* has this node changed its own since the last call? */

#endif
