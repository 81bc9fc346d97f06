/* admission.h - which nodes this one talks to, and what the sender of a hello is to it. The
 * other functions of admission.c are in node.h. */
#ifndef RAFTD_CORE_NODE_ADMISSION_H
#define RAFTD_CORE_NODE_ADMISSION_H

#include "core/node/types.h"

struct node;

/* The committed removal of the sender, or NULL. Also NULL while this leader still sends the log
 * to it: from the log it learns which of its clients' writes were applied. */
const struct raft_tombstone *admission_removal(const struct node *n,
                                               const struct peer_hello *hello);

#endif
