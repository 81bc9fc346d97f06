/* Links that go up or down, and peers that refuse this node. */
#include <stdio.h>

#include "core/node/internal.h"

void node_messages_lost(struct node *n, raft_id peer)
{
    writes_lost(n, peer);
    report_lost(n, peer);
    keepalives_lost(n, peer);
    change_client_lost(n, peer);
    snapshot_send_lost(n, peer);
    core_step(n, &(struct raft_event){.type = RAFT_EV_LINK_DOWN, .peer = peer});
}

void node_link_up(struct node *n, raft_id id, const char *address)
{
    struct node_peer *peer = known_find(n, id);

    if (peer && !peer->up && targets_include(n, id, address)) {
        peer->up = true;
        (void)snprintf(peer->linked, sizeof peer->linked, "%s", address);
        copies_link_up(n, &peer->hello);
        writes_lost(n, id); /* what was sent over the old link may be lost */
        writes_link_up(n);
        link_reports_up(n, id);
        report_has_news(n);
    }
}

void node_link_down(struct node *n, raft_id id)
{
    struct node_peer *peer = known_find(n, id);

    if (peer && peer->up) {
        peer->lost = n->now;
        peer->up = false;
        address_lost(n, id);
        report_has_news(n);
    }
    node_messages_lost(n, id);
}

void node_peer_gone(struct node *n, raft_id peer)
{
    core_step(n, &(struct raft_event){.type = RAFT_EV_GONE, .peer = peer});
}

void node_refused(struct node *n, raft_id peer, const struct peer_refusal *refusal)
{
    if (trust_peer(n, peer) && refusals_take_removal(n, peer, refusal)) {
        core_step(n, &(struct raft_event){.type = RAFT_EV_REMOVED});
        writes_removed(n, false);
        reads_removed(n);
    }
    if (refusal->is_copy && trust_peer(n, peer)) {
        copies_refused(n);
    }
    if (refusal->is_survivor) {
        refusals_note_conflict(n, &n->refusals.survivor, peer);
    }
    refusals_add(n, peer, refusal);
}

/* A foreign certificate with the member's own id may be a failed change of the authority. */
void node_unreachable(struct node *n, raft_id peer, int code, const char *why,
                      struct peer_signs signs)
{
    if ((code == -RD_EWRONG_CLUSTER || (signs.foreign && signs.foreign != peer)) &&
        membership_find(raft_membership(n->raft), peer)) {
        refusals_note_conflict(n, &n->refusals.estranged, peer);
    }
    change_server_unreachable(n, peer, code, why, signs);
    address_failed(n, peer, signs.is_unresolved);
}
