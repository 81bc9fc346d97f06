/* Handles links that go up or down, and peers that refuse this node. */
#include <stdio.h>

#include "core/node/internal.h"

void node_link_up(struct node *n, raft_id id, const char *address)
{
    struct node_peer *peer = known_find_peer(n, id);

    if (peer && !peer->is_link_up && targets_include(n, id, address)) {
        peer->is_link_up = true;
        (void)snprintf(peer->link_address, sizeof peer->link_address, "%s", address);
        copies_record_original(n, &peer->hello);
        writes_on_link_lost(n, id); /* what was sent over the old link may be lost */
        writes_link_up(n);
        link_reports_on_link_up(n, id);
        report_refresh_now(n);
    }
}

void node_link_down(struct node *n, raft_id id)
{
    struct node_peer *peer = known_find_peer(n, id);

    if (peer && peer->is_link_up) {
        peer->link_lost_at = n->now;
        peer->is_link_up = false;
        address_restart_dial_timeout(n, id);
        report_refresh_now(n);
    }
    node_messages_lost(n, id);
}

void node_peer_gone(struct node *n, raft_id peer)
{
    core_step(n, &(struct raft_event){.type = RAFT_EV_GONE, .peer = peer});
}

/* Returns true if a leader still counts this node as a member, although another member has proved
 * its removal. A leader with a lease has all committed entries, and a leader reports only to its
 * members. A follower waits until a deposed leader would have stepped down. */
static bool leader_still_lists_us(const struct node *n, mono_ms proved_since)
{
    const mono_ms sure_at = proved_since + 2 * (mono_ms)known_election_timeouts(n).longest;

    return self_member(n) &&
           (self_known_leader(n, n->now) == n->config.raft.id ||
            (report_from_leader(n, n->now) && n->leader_report.received_at >= sure_at));
}

/* Records the refusal, and returns true if it shows that `recover` has split the cluster. Both
 * sides of the split detect this. */
static bool record_and_detect_split(struct node *n, raft_id peer,
                                    const struct peer_refusal *refusal)
{
    if (refusal->removed_dialer.has_shown_cluster_id) {
        return lost_record_dial(n, peer, refusal);
    }
    const mono_ms proved_since =
        trust_accepts_peer(n, peer) ? refusals_record_removal_proof(n, refusal) : 0;

    return proved_since && leader_still_lists_us(n, proved_since);
}

void node_on_peer_refusal(struct node *n, raft_id peer, const struct peer_refusal *refusal)
{
    if (refusal->is_from_old_cluster || record_and_detect_split(n, peer, refusal)) {
        refusals_record_conflict(n, &n->refusals.second_cluster_node, peer);
    }
    if (trust_accepts_peer(n, peer) && refusals_accept_removal(n, peer, refusal)) {
        core_step(n, &(struct raft_event){.type = RAFT_EV_REMOVED});
        writes_on_node_removed(n, false);
        reads_on_node_removed(n);
    }
    if (refusal->is_copied_store && trust_accepts_peer(n, peer)) {
        copies_record_own_refusal(n);
    }
    refusals_add(n, peer, refusal);
}

/* Records a failed connection. A certificate from an unknown CA with the member's own id is not
 * taken as a sign of a second cluster, because it may come from a failed change of the CA. */
void node_unreachable(struct node *n, raft_id peer, int code, const char *why,
                      struct peer_dial_failure signs)
{
    if ((code == -RD_EWRONG_CLUSTER ||
         (signs.unknown_ca_node_id && signs.unknown_ca_node_id != peer)) &&
        membership_find(raft_membership(n->raft), peer)) {
        refusals_record_conflict(n, &n->refusals.member_in_other_cluster, peer);
    }
    refusals_record_failed_dial(n, peer, code, why, signs.accepted_but_silent);
    change_server_unreachable(n, peer, code, why, signs);
    address_on_dial_failed(n, peer, signs.is_unresolved);
}
