/* Invariant 31: no change without force needs a voter that the leader knew to be unable. */
#include "sim.h"

#include "core/raft/membership.h"

static bool is_known_unable(const struct sim *s, const struct sim_host *h, raft_id id)
{
    const struct peer_hello *hello = node_peer_hello(h->node, id);
    struct raft_peer_view peer = {0};

    if (id == h->id) {
        return h->stalled;
    }
    (void)raft_get_peer_view(node_raft(h->node), id, &peer);
    return peer.last_reply_at == 0 || host_clock(s, h) >= peer.last_reply_at + h->timeout_ms ||
           (hello && hello->disk == PEER_DISK_STALLED) ||
           raft_peer_needs_snapshot(node_raft(h->node), id);
}

/* All that a change can alter, except the address. 0: it is no member. */
static uint8_t part_of(const struct raft_member *m)
{
    return m ? (uint8_t)(m->role + 4U * m->auto_promote +
                         8U * membership_is_invitation(&m->store_id))
             : 0;
}

void ability_note(struct sim *s, struct sim_host *h, struct sim_unable *out)
{
    const struct raft_membership *m = raft_membership(node_raft(h->node));
    struct raft_view view;

    node_set_disk_state(h->node, h->stalled ? PEER_DISK_STALLED
                                 : h->low   ? PEER_DISK_LOW
                                            : PEER_DISK_OK);
    raft_view_get(node_raft(h->node), &view);
    *out = (struct sim_unable){.membership = view.state == RAFT_LEADER ? m->index : 0};
    for (uint32_t i = 0; out->membership && i < m->members_count; i++) {
        raft_id id = m->members[i].id;

        out->hosts |= (uint32_t)is_known_unable(s, h, id) << (id - 1);
        out->parts[id - 1] = part_of(&m->members[i]);
    }
}

static bool may_be_forced(const struct sim *s, raft_id id)
{
    for (uint32_t i = 0; i < s->changes_count; i++) {
        const struct sim_change *c = &s->changes[i];

        if (c->want.force && c->may_act && (c->want.id == id || c->want.replaces == id)) {
            return true;
        }
    }
    return false;
}

void ability_check_turn(struct sim *s, const struct sim_host *h, const struct sim_unable *known)
{
    const struct raft_membership *m = raft_membership(node_raft(h->node));
    raft_id changed = 0; /* stays 0 for a new address, which may be what brings a voter back */
    uint32_t able = 0;

    if (known->membership == 0 || known->membership == m->index) {
        return;
    }
    for (raft_id id = 1; id <= s->knobs.hosts; id++) {
        changed = part_of(membership_find(m, id)) != known->parts[id - 1] ? id : changed;
        able += membership_is_voter(m, id) && !(known->hosts >> (id - 1) & 1U);
    }
    if (changed && able < membership_quorum(m) && !may_be_forced(s, changed)) {
        sim_breaks(s, h, 31, "appends the membership at %llu, of whose %u voters only %u can write",
                   (unsigned long long)m->index, membership_voter_count(m), able);
    }
}
