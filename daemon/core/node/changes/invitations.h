/* invitations.h - members that have no data directory yet. For the files of this directory only. */
#ifndef RAFTD_CORE_NODE_CHANGES_INVITATIONS_H
#define RAFTD_CORE_NODE_CHANGES_INVITATIONS_H

#include "core/node/node.h"

/* May the node of this hello take up an invitation? */
bool invitations_fit(const struct node *n, const struct peer_hello *hello);
/* Is the hello a question about an invitation? Then the code of the refusal is the answer. Else 0. */
int invitations_answer(const struct node *n, const struct peer_hello *hello,
                       struct peer_refusal *refusal);
void invitations_turn(struct node *n);

#endif
