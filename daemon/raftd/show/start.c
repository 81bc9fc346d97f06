/* Decides whether this process is still learning the state of its cluster. During that time, bad
 * health may only mean that connections, heartbeats and reports are under way, so `status` flags
 * the health as `starting`, and raftctl asks again. */
#include "raftd/show/show.h"

#include "core/raft/membership.h"

enum {
    START_DIAL_MS = 3000,   /* how long it takes until a dial to a host that is down fails */
    START_OTHERS_MS = 1500, /* the other hosts may be restarted at the same time */
    START_TIMEOUTS = 3,     /* election timeouts, for an election after the dials */
};

static bool member_may_be_reachable(const struct server *s, raft_id id)
{
    return id == s->config->node_id || net_link_has_not_failed(s->net, id);
}

static bool may_find_leader(const struct server *s, const struct node_health *health)
{
    uint32_t voters = 0;

    for (uint32_t i = 0; i < health->count; i++) {
        voters += health->members[i].role == RAFT_VOTER &&
                  member_may_be_reachable(s, health->members[i].id);
    }
    return voters >= health->quorum_size || s->now < s->ready_at + START_OTHERS_MS;
}

/* Returns true if this node should still wait for the member: it may be running, but it is silent
 * or has no link to this node, or it is this node and is catching up. */
static bool should_wait_for_member(const struct server *s, const struct node_member_health *m,
                                   const struct mesh *mesh)
{
    const raft_id self = s->config->node_id;
    const bool catches_up = m->ability == RAFT_BEHIND || m->ability == RAFT_NEEDS_SNAPSHOT;

    return member_may_be_reachable(s, m->id) &&
           (!m->is_reachable || (m->id == self && catches_up) ||
            mesh_lacks_link(mesh, MESH_NOW, m->id, self) ||
            mesh_lacks_link(mesh, MESH_NOW, self, m->id));
}

static bool awaits_members(const struct server *s, const struct node_health *health)
{
    struct node_links links;

    node_links_get(s->node, health, &links);
    for (uint32_t i = 0; i < health->count; i++) {
        if (should_wait_for_member(s, &health->members[i], &links.mesh)) {
            return true;
        }
    }
    return false;
}

static bool awaits_promotion(const struct server *s)
{
    const struct raft_member *self =
        membership_find(raft_membership(node_raft(s->node)), s->config->node_id);

    return self && self->auto_promote;
}

/* The wait is longer for a single founder, because it listens for longer than dials take, and its
 * election comes after that. */
bool show_node_just_started(struct server *s)
{
    struct node_status p;
    struct node_health health;

    if (node_is_about_to_form(s->node)) {
        return true;
    }
    if (node_awaits_entries(s->node)) {
        s->last_joining_at = s->now;
        return true;
    }
    const mono_ms since = mono_later(s->ready_at, s->last_joining_at);
    const uint64_t first_ms = s->config->members_count == 1 ? PEER_SLOW_CALL_MS : START_DIAL_MS;
    if (s->is_past_startup ||
        s->now >= since + first_ms + START_TIMEOUTS * s->config->election_timeout_ms) {
        return false;
    }
    node_status_get(s->node, s->now, &p);
    node_health_get(s->node, s->now, &health);
    const bool awaits = p.leader ? !health.reported_by || p.is_behind || awaits_promotion(s) ||
                                       awaits_members(s, &health)
                                 : may_find_leader(s, &health);
    s->is_past_startup = p.role && !awaits;
    return p.role && awaits;
}
