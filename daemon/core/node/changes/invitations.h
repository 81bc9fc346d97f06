/* invitations.h - members that have no data directory yet. For the files of this directory only. */
#ifndef RAFTD_CORE_NODE_CHANGES_INVITATIONS_H
#define RAFTD_CORE_NODE_CHANGES_INVITATIONS_H

#include "core/node/node.h"

/* Returns true if the sender of this hello may accept an invitation. */
bool invitations_may_accept(const struct node *n, const struct peer_hello *hello);
/* If the hello asks about an invitation, returns the error code that encodes its state, and fills
 * in the text of `refusal`. Otherwise returns 0. */
int invitations_answer_query(const struct node *n, const struct peer_hello *hello,
                             struct peer_refusal *refusal);
void invitations_turn(struct node *n);

#endif
