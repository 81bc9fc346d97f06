/* findings.h - findings, which are problems that only one member can know of, such as its own
 * deleted files.
 *
 * A follower sends its findings with each request for the leader's report, and that report has the
 * findings of all members. The last findings of a silent member are kept. */
#ifndef RAFTD_CORE_NODE_PEERS_FINDINGS_H
#define RAFTD_CORE_NODE_PEERS_FINDINGS_H

#include "core/node/types.h"

struct node;

struct findings {
    struct peer_finding *items;
    uint32_t count, capacity;
    bool
        has_unreported_change; /* this node's own findings have changed since it last reported them */
    struct start_times problem_start_times;
    struct service_table services;
};

void findings_free(struct node *n);
/* Returns the findings that this node reports: its own, or those of all members if it leads. The
 * caller owns the references. */
struct peer_problems findings_to_report(const struct node *n);
/* Merges the findings from a follower's request or, if `is_report`, from the leader's report. The
 * argument is borrowed. */
void findings_merge(struct node *n, raft_id from, const struct peer_problems *reported,
                    bool is_report);
/* Returns true if this node's own findings have changed since the last call. */
bool findings_take_changed_flag(struct node *n);

#endif
