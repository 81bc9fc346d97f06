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
    uint64_t restarts_seen; /* counts the members that came back as a new process */
};

/* Returns true if the message comes from an earlier process of the peer, which a new process has
 * replaced. */
bool promises_is_from_old_process(const struct node *n, raft_id from, const struct peer_msg *msg);
/* Remembers the term, vote or entries that the sender promises with `m`. Call it before the message
 * takes effect. */
void promises_record(struct node *n, const struct raft_msg *m);
/* Handles a new process of a peer. Its promises are forgotten if it has a new data directory.
 * Otherwise our next hello reminds it of them. */
void promises_peer_restarted(struct node *n, struct node_peer *peer,
                             const struct peer_hello *hello);
/* Adds to a binding in our hello what we remember of that member's promises. */
void promises_fill_hello_binding(const struct node *n, struct peer_store_binding *binding);
/* Stops this process if the sender remembers promises of ours that our data directory did not hold
 * at the start. */
void promises_stop_if_own_broken(struct node *n, const struct peer_hello *hello);

#endif
