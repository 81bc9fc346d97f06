/* admission.h - decides from a peer's hello whether this node talks to it, and how far it trusts
 * it. The other functions of admission.c are declared in node.h. */
#ifndef RAFTD_CORE_NODE_ADMISSION_H
#define RAFTD_CORE_NODE_ADMISSION_H

#include "core/node/types.h"

struct node;

/* Returns the tombstone of the hello's sender if its removal is committed, or else NULL. Also
 * returns NULL while this leader still sends it the log, from which it learns which of its clients'
 * writes were applied. */
const struct raft_tombstone *admission_find_tombstone(const struct node *n,
                                                      const struct peer_hello *hello);

#endif
