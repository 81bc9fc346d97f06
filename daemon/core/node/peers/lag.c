#include "base/minmax.h"
#include "core/node/internal.h"

const char node_behind_text[] =
    "this node hears the leader, but cannot apply its changes in time: check the disk of this "
    "node and that it can connect to the leader, and ask another member";

const char node_cut_off_text[] = "this node hears the leader, but cannot connect to it: check the "
                                 "firewall there, and ask another member";

void lag_record_leader_position(struct node *n, const struct raft_msg *m)
{
    struct lag *l = &n->lag;

    if (m->type != RAFT_MSG_APPEND && m->type != RAFT_MSG_SNAPSHOT) {
        return;
    }
    const struct raft_view view = core_view(n);
    if (m->from != view.leader || m->term != view.term) {
        return;
    }
    if (m->term != l->term || n->now >= l->leader_heard_at + n->config.raft.election_timeout_ms) {
        l->catch_up_index = max_u64(m->commit, m->hint);
    }
    l->leader_heard_at = n->now;
    if (m->term != l->term) { /* the last entries of the earlier leader may be lost */
        l->term = m->term;
        l->latest_position = (struct lag_position){m->commit, m->hint};
        l->awaited_position = l->is_behind ? l->latest_position : (struct lag_position){0};
    }
    l->latest_position.commit = max_u64(l->latest_position.commit, m->commit);
    l->latest_position.leader_durable_index =
        max_u64(l->latest_position.leader_durable_index, m->hint);
}

static bool has_reached_position(const struct node *n, const struct raft_view *view,
                                 struct lag_position position)
{
    return state_applied_index(n->state) >= position.commit &&
           view->last_index >= position.leader_durable_index;
}

/* Updates whether this follower is behind or cut off. A node that reaches each of the leader's
 * positions late stays behind. Time without a leader does not make a node behind, and the leader's
 * messages cause turns, so no deadline is needed. */
void lag_turn(struct node *n)
{
    struct lag *l = &n->lag;
    mono_ms due = l->awaited_since + raft_lag_limit(n->config.raft.election_timeout_ms);
    const struct raft_view view = core_view(n);

    if (!self_known_leader(n, n->now) || !self_member(n) || self_reaches_leader(n, &view)) {
        l->unlinked_since = 0;
    } else if (!l->unlinked_since) {
        l->unlinked_since = n->now;
    }
    if (view.state == RAFT_LEADER) {
        *l = (struct lag){0};
    } else if (has_reached_position(n, &view, l->awaited_position)) {
        l->is_behind =
            l->is_behind && n->now >= due && !has_reached_position(n, &view, l->latest_position);
        l->awaited_position = l->latest_position;
        l->awaited_since = n->now;
    } else if (view.leader_contact >= due) {
        l->is_behind = true;
    }
}

bool node_is_cut_off(const struct node *n, mono_ms now)
{
    const mono_ms since = n->lag.unlinked_since;

    return since && self_known_leader(n, now) &&
           core_view(n).leader_contact >=
               since + raft_lag_limit(n->config.raft.election_timeout_ms);
}

bool node_is_catching_up(const struct node *n)
{
    return state_applied_index(n->state) < n->lag.catch_up_index;
}

bool node_is_behind(const struct node *n, mono_ms now)
{
    if (!n->lag.is_behind) {
        return false;
    }
    const struct raft_view view = core_view(n);
    return view.leader && now < view.leader_contact + n->config.raft.election_timeout_ms;
}
