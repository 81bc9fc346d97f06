#include "core/node/internal.h"
#include "core/state/internal_keys.h"

const struct uuid *node_member_store(const struct node *n, raft_id id)
{
    const struct raft_member *member = membership_find(raft_membership(n->raft), id);

    return member ? &member->store_id : NULL;
}

bool node_is_leaving(const struct node *n, raft_id id)
{
    return leaving_flag_is_set(n->state, id, node_member_store(n, id));
}

/* Returns the member that the change removes, or 0 if it removes none. */
static raft_id member_to_remove(const struct peer_change *c)
{
    return c->kind == PEER_CHANGE_REMOVE ? c->id : c->replaces;
}

static bool depends_on_drain(const struct node *n, const struct peer_change *c)
{
    return c->drain_revision &&
           membership_find(raft_membership_committed(n->raft), member_to_remove(c));
}

bool leaving_drain_has_ended(const struct node *n, const struct peer_change *c)
{
    return depends_on_drain(n, c) &&
           leaving_flag_revision(n->state, member_to_remove(c)) != c->drain_revision;
}

/* Returns true unless the leader has confirmed that the drain lasts. Only its answer counts,
 * because this node may not have applied the end of the lease yet. */
bool leaving_drain_unconfirmed(const struct node *n, const struct peer_change *c,
                               const struct drain_renewal *l)
{
    return depends_on_drain(n, c) && n->now >= l->confirmed_until;
}

mono_ms leaving_deadline(const struct node *n, const struct drain_renewal *l)
{
    const mono_ms due = l->sent_at + n->config.raft.election_timeout_ms;

    return l->seq && due > n->now ? due : UINT64_MAX;
}

/* Renews the lease of the drain. This includes a forced removal, although that has no
 * `drain_revision`. */
void leaving_renew_drain_lease(struct node *n, const struct peer_change *c, struct drain_renewal *l)
{
    const uint64_t lease = leaving_flag_lease(n->state, member_to_remove(c));
    const struct raft_view view = core_view(n);
    const bool is_due = l->term != view.term || leaving_deadline(n, l) == UINT64_MAX;

    if (!lease || !is_due || !self_reaches_leader(n, &view)) {
        return;
    }
    struct peer_leases *ask = mem_zalloc(peer_leases_size(1));
    /* a resend keeps its seq, or a slow answer would never count */
    if (!l->unanswered_since || l->term != view.term) {
        l->seq = ++n->keepalives.seq;
        l->unanswered_since = n->now;
    }
    l->term = view.term;
    l->sent_at = n->now;
    ask->requester_process = n->config.process_nonce;
    ask->items[ask->count++] = (struct peer_lease){.seq = l->seq, .id = lease, .renews = true};
    *output_send(n, view.leader) = (struct peer_msg){.type = PEER_LEASES, .leases = ask};
}

/* Records that the drain is safe for a quarter of the lease's remaining time. A TTL lasts at least
 * four election timeouts, and a leader works on a request for three. */
void leaving_on_reply(const struct node *n, struct drain_renewal *l,
                      const struct peer_leases *reply)
{
    if (reply->requester_process == n->config.process_nonce && reply->count &&
        reply->items[0].seq == l->seq && l->unanswered_since) {
        l->confirmed_until = l->unanswered_since + reply->items[0].remaining_ms / 4;
        l->unanswered_since = 0;
    }
}
