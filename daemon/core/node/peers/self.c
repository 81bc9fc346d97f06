#include "core/node/internal.h"

const char node_removed_text[] = "this node was removed from the cluster: ask another member";

const struct raft_member *self_member(const struct node *n)
{
    const struct raft_member *self = membership_find(raft_membership(n->raft), n->config.raft.id);

    return self && uuid_equal(&self->store_id, &n->config.raft.store_id) ? self : NULL;
}

const char *node_address(const struct node *n)
{
    const struct raft_member *self = self_member(n);

    return self && !n->config.address[0] ? self->address : n->config.address;
}

bool self_is_learner(const struct node *n)
{
    const struct raft_member *self = self_member(n);

    return self && self->role == RAFT_LEARNER;
}

bool self_is_removed_in(const struct node *n, const struct raft_membership *m)
{
    return !membership_find(m, n->config.raft.id) &&
           membership_find_tombstone(m, n->config.raft.id, &n->config.raft.store_id) != NULL;
}

bool node_is_removed(const struct node *n)
{
    return core_view(n).removed || self_is_removed_in(n, raft_membership_committed(n->raft));
}

/* Returns true if this node is waiting for its first entries. A node that has lost its data looks
 * the same, until a member refuses it. */
bool node_awaits_entries(const struct node *n)
{
    const struct raft_view view = core_view(n);

    if (n->refusals.count || self_member(n) || node_is_removed(n)) {
        return false;
    }
    return uuid_is_set(&view.cluster) ? !self_is_removed_in(n, raft_membership(n->raft))
                                      : n->config.is_set_up_to_join && !n->config.founders_count;
}

raft_id self_known_leader(const struct node *n, mono_ms now)
{
    const struct raft_view view = core_view(n);

    if (!view.leader_has_committed || node_is_removed(n)) {
        return 0;
    }
    /* a leader counts as known to itself before it may claim to lead */
    if (view.state == RAFT_LEADER) {
        return raft_lease_remaining(n->raft, now) ? view.leader : 0;
    }
    return now < view.leader_contact + n->config.raft.election_timeout_ms ? view.leader : 0;
}

/* Returns true if requests can reach the leader. A node that is not a member yet cannot send
 * any. */
bool self_reaches_leader(const struct node *n, const struct raft_view *view)
{
    const struct node_peer *peer = known_find_peer(n, view->leader);

    return view->state == RAFT_LEADER ||
           (view->leader && peer && peer->is_link_up && self_member(n));
}
