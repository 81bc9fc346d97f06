/* Lets each part of the node repeat what it has sent to a peer, after messages may have been
 * lost. */
#include "core/node/internal.h"

void node_messages_lost(struct node *n, raft_id peer)
{
    writes_on_link_lost(n, peer);
    report_on_link_lost(n, peer);
    keepalives_on_link_lost(n, peer);
    change_client_on_link_lost(n, peer);
    snapshot_send_on_link_lost(n, peer);
    core_step(n, &(struct raft_event){.type = RAFT_EV_LINK_DOWN, .peer = peer});
}
