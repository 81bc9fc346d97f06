/* A removed host still has its certificate and the cluster id, and can make up the rest of a hello.
 * But a sender that our log does not list may also be the leader, added by an entry that we lack.
 * So its link stays, and each message is evaluated when it arrives. Raft repeats what was
 * dropped. */
#include "core/node/internal.h"

enum { LEADERLESS_TIMEOUTS = 4 }; /* longer than an election takes */

static mono_ms leaderless_timeout(const struct node *n)
{
    return LEADERLESS_TIMEOUTS * (mono_ms)n->config.raft.election_timeout_ms;
}

/* Returns true if this node's log ends before its own addition, so that a removal in that log may
 * be out of date. */
static bool is_joining(const struct node *n)
{
    return !self_member(n) && !self_is_removed_in(n, raft_membership(n->raft));
}

static bool was_removed(const struct node *n, raft_id id)
{
    const struct raft_membership *m = raft_membership(n->raft);

    return !membership_find(m, id) && membership_find_tombstone(m, id, NULL) && !is_joining(n);
}

/* Returns true if this node has been without a leader for so long that the members it knows may all
 * be gone. */
static bool is_long_leaderless(const struct node *n)
{
    const struct raft_view view = core_view(n);

    mono_ms last = mono_later(n->started_at, mono_later(view.leader_contact, n->last_led_at));
    return view.state != RAFT_LEADER &&
           (n->now >= last + leaderless_timeout(n) || (!view.leader_contact && is_joining(n)));
}

/* Returns true if a client of this node is adding the node `id`. */
static bool is_being_added(const struct node *n, raft_id id)
{
    for (uint32_t i = 0; i < n->change_client.count; i++) {
        const struct peer_change *change = &n->change_client.slots[i].change;
        if (change->kind == PEER_CHANGE_ADD && change->id == id) {
            return true;
        }
    }
    return false;
}

/* Returns true if this voter is known to have no membership later than `m`. A silent voter does not
 * count, because its hello may be out of date even if its link is up. */
static bool has_no_later_membership(const struct node *n, const struct raft_member *voter,
                                    const struct raft_membership *m)
{
    if (voter->id == n->config.raft.id) {
        return raft_membership(n->raft)->index == m->index;
    }
    const struct node_peer *peer = known_find_peer(n, voter->id);
    return peer && peer->last_heard_at != 0 &&
           n->now < peer->last_heard_at + leaderless_timeout(n) &&
           uuid_equal(&peer->hello.store, &voter->store_id) && peer->hello.membership_index != 0 &&
           peer->hello.membership_index <= m->index;
}

/* Returns true if a majority of the voters has no later membership than our committed one. This
 * node has then missed no change, because every majority has a voter with each committed change. */
static bool has_missed_no_change(const struct node *n)
{
    const struct raft_membership *m = raft_membership_committed(n->raft);
    uint32_t count = 0;

    for (const struct raft_member *each = m->members; each < m->members + m->members_count;
         each++) {
        count += each->role == RAFT_VOTER && has_no_later_membership(n, each, m);
    }
    return count > membership_voter_count(m) / 2;
}

/* Returns true if the peer's hello says that it was added after our commit index, and we may have
 * missed that change. Only a leader gives a data directory such a session, so a removed host has to
 * forge it. The index of the removal is no bound for the session, because that entry may never have
 * been committed. */
static bool claims_recent_addition(const struct node *n, raft_id id)
{
    const struct peer_hello *hello = node_peer_hello(n, id);

    return hello && known_sender_is_member(n, hello) && known_hello_lists_us(n, hello) &&
           hello->session > core_view(n).commit && !has_missed_no_change(n);
}

/* Returns true if a removed node seems to be rejoining. With TLS, a client of this node has to be
 * adding it. Without TLS its hello is enough, because a host that forges a hello could as well use
 * a member's id. */
static bool is_added_again(const struct node *n, raft_id id)
{
    return n->config.has_no_tls ? claims_recent_addition(n, id) : is_being_added(n, id);
}

/* Returns true if the peer is trusted without another member vouching for it. Only its id is
 * compared, because a certificate proves no more than that. */
static bool is_trusted_directly(const struct node *n, raft_id id)
{
    return membership_find(raft_membership(n->raft), id) ||
           (is_long_leaderless(n) && (!was_removed(n, id) || is_added_again(n, id)));
}

/* Returns true if this peer is the leader that we follow. It is trusted because the entry that
 * added it may arrive only with a long snapshot. */
static bool is_our_leader(const struct node *n, const struct node_peer *peer)
{
    return core_view(n).leader == peer->hello.id && peer->last_heard_at != 0;
}

static bool is_vouched_for(const struct node *n, const struct peer_hello *hello)
{
    for (uint32_t i = 0; i < n->known_peers.count; i++) {
        const struct peer_hello *by = &n->known_peers.items[i].hello;
        const struct peer_store_binding *listed = known_find_store_binding(by, hello->id);

        if (listed && uuid_equal(&listed->store, &hello->store) &&
            uuid_equal(&by->cluster, &hello->cluster) &&
            (is_trusted_directly(n, by->id) || is_our_leader(n, &n->known_peers.items[i]))) {
            return true;
        }
    }
    return false;
}

/* Returns true if our membership has a tombstone for the sender. It stays trusted until its hello
 * is refused. */
static bool is_being_removed(const struct node *n, const struct peer_hello *hello)
{
    return membership_find_tombstone(raft_membership(n->raft), hello->id, &hello->store) != NULL;
}

bool trust_accepts_peer(const struct node *n, raft_id id)
{
    if (is_trusted_directly(n, id)) {
        return true;
    }
    const struct node_peer *peer = known_find_peer(n, id);
    return peer && (is_being_removed(n, &peer->hello) || is_our_leader(n, peer) ||
                    is_vouched_for(n, &peer->hello));
}

/* Also believes an unknown peer while this node has known no leader, or leads alone. An older copy
 * of a data directory lacks the members that were added since, and must be detected before it takes
 * part. A false memory only stops the process. */
bool trust_accepts_promise_report(const struct node *n, raft_id id)
{
    const struct raft_view view = core_view(n);

    bool is_alone =
        (!view.leader_contact && !n->last_led_at) ||
        (view.state == RAFT_LEADER && membership_voter_count(raft_membership(n->raft)) == 1);
    return is_alone || trust_accepts_peer(n, id);
}

raft_id trust_find_ignored_peer(const struct node *n)
{
    if (n->config.has_no_tls) {
        return 0;
    }
    for (uint32_t i = 0; i < n->known_peers.count && is_long_leaderless(n); i++) {
        raft_id id = n->known_peers.items[i].hello.id;
        if (n->known_peers.items[i].is_link_up && !trust_accepts_peer(n, id)) {
            return id;
        }
    }
    return 0;
}
