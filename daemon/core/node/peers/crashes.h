/* crashes.h - which peers keep ending without a clean stop, for example because they lack memory.
 *
 * A crash shows only afterwards, when a new process says hello from the same data directory, and
 * the last one had not announced its stop. */
#ifndef RAFTD_CORE_NODE_PEERS_CRASHES_H
#define RAFTD_CORE_NODE_PEERS_CRASHES_H

#include "core/node/types.h"

struct node;
struct node_peer;

/* Call it for the first hello of a peer's process, while `peer` still has the hello before it. */
void crashes_on_peer_restart(const struct node *n, struct node_peer *peer,
                             const struct peer_hello *hello);

#endif
