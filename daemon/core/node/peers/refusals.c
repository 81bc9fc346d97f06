/* The nodes that refused this one, and their reasons: for the operator, and for the formation. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/node/internal.h"

static struct node_refusal *find_refusal(const struct node *n, raft_id peer)
{
    for (uint32_t i = 0; i < n->refusals.count; i++) {
        if (n->refusals.items[i].peer == peer) {
            return &n->refusals.items[i];
        }
    }
    return NULL;
}

/* Returns true if the refusal proves that this node was removed. It has to carry our cluster id,
 * which only members know, and members are trusted. */
static bool proves_removal(const struct node *n, const struct peer_refusal *refusal)
{
    const struct raft_view view = core_view(n);

    return refusal->code == -RD_EREMOVED && uuid_is_set(&view.cluster) &&
           uuid_equal(&refusal->cluster, &view.cluster);
}

/* Returns true if a live leader other than `refuser` still talks to this node. Other members may
 * know of the removal before this node has the log up to it. Their refusals are ignored while the
 * leader sends that log, because it shows which of the clients' writes were applied. If the leader
 * is silent, the next refusal counts. */
static bool has_other_live_leader(const struct node *n, raft_id refuser)
{
    const struct raft_view view = core_view(n);

    return view.leader != 0 && view.leader != refuser &&
           n->now < view.leader_contact + n->config.raft.election_timeout_ms;
}

mono_ms refusals_record_removal_proof(struct node *n, const struct peer_refusal *refusal)
{
    struct refusals *r = &n->refusals;

    if (!proves_removal(n, refusal)) {
        return 0;
    }
    if (!r->last_removal_proof_at || n->now >= r->last_removal_proof_at + PEER_SLOW_CALL_MS) {
        r->first_removal_proof_at = n->now;
    }
    r->last_removal_proof_at = n->now;
    return r->first_removal_proof_at;
}

/* Returns true if this node is in a cluster with a leader, from which `recover` has split some
 * members. The node then keeps running, even through an election, because the operator may have
 * recovered the wrong side. */
static bool is_split_by_recovery(const struct node *n)
{
    return membership_find(raft_membership(n->raft), refusals_second_cluster_node(n, n->now)) !=
           NULL;
}

bool refusals_accept_removal(struct node *n, raft_id peer, const struct peer_refusal *refusal)
{
    if (!proves_removal(n, refusal) || has_other_live_leader(n, peer) || is_split_by_recovery(n)) {
        return false;
    }
    n->refusals.removal_index = refusal->removal_index;
    return true;
}

void refusals_add(struct node *n, raft_id peer, const struct peer_refusal *refusal)
{
    struct node_refusal *r = find_refusal(n, peer);
    int code = refusal->code;

    /* a copied data directory needs the latest advice */
    if (r && r->code == code && !refusal->is_copied_store) {
        r->own_data_is_missing = r->own_data_is_missing || refusal->own_data_is_missing;
        return; /* both sides report the same refusal in turn, in different words: keep one text */
    }
    if (!n->refusals.items) {
        n->refusals.items = mem_zalloc(NODE_REFUSALS_MAX * sizeof *n->refusals.items);
    }
    if (!r && n->refusals.count == NODE_REFUSALS_MAX) { /* drop the oldest */
        memmove(n->refusals.items, n->refusals.items + 1,
                (NODE_REFUSALS_MAX - 1) * sizeof *n->refusals.items);
        n->refusals.count--;
    }
    if (!r) {
        r = &n->refusals.items[n->refusals.count++];
    }
    *r = (struct node_refusal){.peer = peer,
                               .code = code,
                               .own_data_is_missing = refusal->own_data_is_missing,
                               .removed_by_recovery =
                                   refusal->removed_by_recovery && proves_removal(n, refusal)};
    (void)snprintf(r->why, sizeof r->why, "%s", refusal->why[0] ? refusal->why : err_text(code));
}

const char *refusals_why(const struct node *n, raft_id peer)
{
    const struct node_refusal *r = find_refusal(n, peer);

    return r ? r->why : NULL;
}

bool refusals_removed_by_recovery(const struct node *n, raft_id peer)
{
    const struct node_refusal *r = find_refusal(n, peer);

    return r && r->removed_by_recovery;
}

raft_id refusals_old_cluster_node(const struct node *n)
{
    for (uint32_t i = 0; i < n->refusals.count; i++) {
        const struct node_refusal *r = &n->refusals.items[i];
        if (r->own_data_is_missing && !known_is_founder(n, r->peer)) {
            return r->peer;
        }
    }
    return 0;
}

const char *refusals_advice(const struct node *n, raft_id peer)
{
    const struct node_refusal *r = find_refusal(n, peer);

    return r && r->code == -RD_EWRONG_CLUSTER ? ". If its own cluster is not needed, stop raftd "
                                                "there, run raftctl reset --force, and start it"
                                              : "";
}

const struct failed_dial *refusals_failed_dial(const struct node *n, raft_id peer)
{
    for (uint32_t i = 0; i < n->refusals.dials_count; i++) {
        if (n->refusals.failed_dials[i].peer == peer) {
            return &n->refusals.failed_dials[i];
        }
    }
    return NULL;
}

const char *node_member_refusal(const struct node *n, raft_id id)
{
    const struct failed_dial *dial = refusals_failed_dial(n, id);

    return dial && dial->was_refused ? dial->why : NULL;
}

/* Forgets the failed dial to this peer, and those to nodes that are not members any more. */
static void forget_failed_dials(struct node *n, raft_id peer)
{
    struct refusals *r = &n->refusals;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < r->dials_count; i++) {
        if (r->failed_dials[i].peer != peer && known_listed_address(n, r->failed_dials[i].peer)) {
            r->failed_dials[kept++] = r->failed_dials[i];
        }
    }
    r->dials_count = kept;
}

void refusals_record_failed_dial(struct node *n, raft_id peer, int code, const char *why,
                                 bool is_mute)
{
    struct refusals *r = &n->refusals;

    forget_failed_dials(n, peer);
    if (known_listed_address(n, peer)) {
        r->failed_dials =
            mem_grow(r->failed_dials, r->dials_count, &r->dials_capacity, sizeof *r->failed_dials);
        struct failed_dial *dial = &r->failed_dials[r->dials_count++];

        *dial = (struct failed_dial){
            .peer = peer, .was_refused = code != -RD_EUNREACHABLE, .accepted_but_silent = is_mute};
        (void)snprintf(dial->why, sizeof dial->why, "%s", why);
    }
}

void refusals_forget(struct node *n, raft_id peer)
{
    struct node_refusal *r = find_refusal(n, peer);

    forget_failed_dials(n, peer);
    if (r) {
        n->refusals.count--;
        memmove(r, r + 1, (size_t)(n->refusals.items + n->refusals.count - r) * sizeof *r);
    }
}

void refusals_free(struct node *n)
{
    mem_free(n->refusals.items);
    mem_free(n->refusals.failed_dials);
}

static const char *peer_address_text(const struct node *n, raft_id id)
{
    const char *listed = known_listed_address(n, id);
    const struct node_peer *peer = known_find_peer(n, id);

    return listed ? listed : peer ? peer->hello.address : "";
}

/* Returns the oldest refusal, or NULL. A member ignores refusals from non-members. */
static const struct node_refusal *oldest_refusal(const struct node *n)
{
    const struct raft_membership *m = raft_membership(n->raft);

    for (uint32_t i = 0; i < n->refusals.count; i++) {
        if (!self_member(n) || membership_find(m, n->refusals.items[i].peer)) {
            return &n->refusals.items[i];
        }
    }
    return NULL;
}

bool refusals_reason(const struct node *n, const char *before, char *text, size_t size)
{
    const struct node_refusal *r = oldest_refusal(n);

    if (!r) {
        return false;
    }
    const char *address = peer_address_text(n, r->peer);
    (void)snprintf(text, size, "%s%s%s%s refused this node: %s", before,
                   node_short_label(n, r->peer).text, address[0] ? " at " : "", address, r->why);
    return true;
}

/* ---- Two clusters: nodes that lost their data have formed a new one, or `recover` has ---- */

/* A conflict is still reported for this long after its last sign, which covers slow dials. */
enum { GRACE_MS = 3000 };

/* Records the conflict. Of several nodes, the lowest id stays named while the conflict continues,
 * so that the report does not change. */
void refusals_record_conflict(const struct node *n, struct cluster_conflict *c, raft_id peer)
{
    if (peer > c->peer && n->now + GRACE_MS < c->expires_at) {
        return;
    }
    c->peer = peer;
    c->expires_at = n->now + GRACE_MS + 2 * (mono_ms)n->config.raft.election_timeout_ms;
}

void node_dialed_by_stranger(struct node *n, const char *host)
{
    struct foreign_dials *c = &n->refusals.foreign_dials;

    c->first_dial_at = n->now < c->expires_at ? c->first_dial_at : n->now;
    c->last_dial_at = n->now;
    c->expires_at = n->now + PEER_SLOW_CALL_MS;
    (void)snprintf(c->host, sizeof c->host, "%s", host);
}

const char *refusals_foreign_dialer_host(const struct node *n, mono_ms now)
{
    return now < n->refusals.foreign_dials.expires_at ? n->refusals.foreign_dials.host : NULL;
}

/* Returns true if this node seems to have founded a cluster at the address of another cluster's
 * member: it is the only voter, and that cluster keeps dialing. The dials of a mistaken add-server
 * end at once. Any program can make such dials, because this node cannot check the certificate of
 * another cluster. */
static bool took_foreign_member_address(const struct node *n, mono_ms now)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const struct foreign_dials *c = &n->refusals.foreign_dials;

    for (uint32_t i = 0; i < m->members_count; i++) {
        if (m->members[i].role == RAFT_VOTER && m->members[i].id != n->config.raft.id) {
            return false;
        }
    }
    return refusals_foreign_dialer_host(n, now) &&
           c->last_dial_at >= c->first_dial_at + 2 * (mono_ms)PEER_CALL_MS;
}

raft_id refusals_second_cluster_node(const struct node *n, mono_ms now)
{
    return now < n->refusals.second_cluster_node.expires_at ? n->refusals.second_cluster_node.peer
                                                            : 0;
}

/* Returns a node of a second cluster that this node or a linked member has contact with, or 0.
 * Other members' reports are needed because such a node does not dial members that were added to
 * the new cluster. */
static raft_id find_second_cluster_node(const struct node *n, mono_ms now)
{
    const struct raft_membership *m = raft_membership(n->raft);
    raft_id survivor = refusals_second_cluster_node(n, now);

    for (uint32_t i = 0; i < m->members_count && !survivor; i++) {
        const struct node_peer *peer = known_find_peer(n, m->members[i].id);
        survivor = peer && peer->is_link_up ? peer->hello.survivor : 0;
    }
    return survivor;
}

/* Returns the words that describe `id`, a node of the second cluster, in the warning. */
static const char *second_cluster_node_text(const struct node *n, raft_id id)
{
    const struct raft_membership *m = raft_membership(n->raft);

    if (membership_find(m, id)) {
        return "is in another cluster, which raftctl recover has split from this one";
    }
    return membership_find_tombstone(m, id, NULL)
               ? "was removed from this cluster, but runs with its old data and another leader"
               : "is in an earlier cluster of these nodes, whose data and fences this one lacks";
}

bool refusals_warn_two_clusters(const struct node *n, mono_ms now, char *text, size_t size)
{
    const struct cluster_conflict *estranged = &n->refusals.member_in_other_cluster;
    raft_id survivor = find_second_cluster_node(n, now);
    size_t used = strlen(text);
    const char *before = used ? "; " : "";

    if (survivor) {
        (void)snprintf(text + used, size - used,
                       "%stwo clusters: %s %s. Stop the clients, and keep one of the two: "
                       "see " NODE_RECOVERY_PAGE,
                       before, node_short_label(n, survivor).text,
                       second_cluster_node_text(n, survivor));
    } else if (now < estranged->expires_at &&
               membership_find(raft_membership(n->raft), estranged->peer)) {
        (void)snprintf(text + used, size - used,
                       "%stwo clusters: %s answers for another cluster. Stop the "
                       "clients, and keep one of the two: see " NODE_RECOVERY_PAGE,
                       before, node_short_label(n, estranged->peer).text);
    } else if (took_foreign_member_address(n, now)) {
        (void)snprintf(text + used, size - used,
                       "%stwo clusters: "
                       "this is unproven, but %s keeps calling this host as a member of another "
                       "cluster would. If raftd runs there, stop the clients, and keep one of the "
                       "two: see " NODE_RECOVERY_PAGE,
                       before, refusals_foreign_dialer_host(n, now));
    } else {
        return false;
    }
    return true;
}
