/* promises.h - members remember what each other's data directories have promised: terms, votes
 * and acknowledged entries.
 *
 * Each member puts into its hello what it remembers of the others. So a node notices that its own
 * data directory was put back to an earlier state, or that its disk lost confirmed data. Then it
 * stops, before it breaks a promise. */
#ifndef RAFTD_CORE_NODE_PEERS_PROMISES_H
#define RAFTD_CORE_NODE_PEERS_PROMISES_H

#include "core/node/peers/known.h"

struct promises {
    uint64_t met; /* counts the members that came back as a new process */
};

/* Is the message from an earlier process of this node, which a new one has replaced? */
bool promises_is_late(const struct node *n, raft_id from, const struct peer_msg *msg);
/* call it before the message takes effect */
void promises_note(struct node *n, const struct raft_msg *m);
/* The id has a new process or a new data directory. */
void promises_meet(struct node *n, struct node_peer *peer, const struct peer_hello *hello);
/* adds what we remember to our hello */
void promises_tell(const struct node *n, struct peer_binding *binding);
/* Does the sender remember promises of ours that our data directory did not hold? Then this
 * process stops. */
void promises_judge(struct node *n, const struct peer_hello *hello);

#endif
