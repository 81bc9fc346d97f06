#include "core/node/internal.h"

struct peer_host node_member_host(const struct node *n, raft_id id)
{
    const struct node_peer *peer = known_find(n, id);

    if (id == n->config.raft.id) {
        return applications_of_host(n);
    }
    return peer ? peer_host_aged(peer->host, n->now - peer->host_at) : (struct peer_host){0};
}

void hosts_take(struct node *n, raft_id id, struct peer_host host)
{
    struct node_peer *peer = known_find(n, id);

    if (peer && host.is_told) {
        const struct raft_view view = view_of(n);

        peer->host = host;
        peer->host_at = n->now;
        peer->host_term = view.state == RAFT_LEADER ? view.term : 0;
    }
}

/* The copies of a finished job still wait on the other hosts, and must not run. A member of 0.6.0
 * does not say whether its exec is timed. */
enum application_rank hosts_counted_ranks(const struct node *n, struct peer_host host)
{
    const struct applications_tenure *t = &n->applications.tenure;

    if (!host.is_counted && t->had_timed) {
        return APPLICATION_TRUSTED;
    }
    return t->has_finished ? t->finished : APPLICATION_TIMED;
}

/* ---- Does it run? ---- */

/* Does a member have more applications than this leader? Then one of them runs nowhere. */
static bool has_one_waiting(const struct node *n)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const struct peer_host own = applications_of_host(n);

    for (uint32_t i = 0; i < m->members_count; i++) {
        const struct peer_host host = node_member_host(n, m->members[i].id);
        const enum application_rank ranks = hosts_counted_ranks(n, host);

        if (peer_host_count(host, ranks) > peer_host_count(own, ranks)) {
            return true;
        }
    }
    return false;
}

static bool keeps_failing(const struct node *n)
{
    const mono_ms *at = n->applications.crashed_at;

    return at[1] && at[0] < at[1] + APPLICATION_LASTS_MS && n->now < at[0] + APPLICATION_LASTS_MS;
}

enum application_state hosts_application_state(const struct node *n)
{
    const struct applications *a = &n->applications;
    const struct peer_host own = applications_of_host(n);
    const struct raft_view view = view_of(n);

    if (keeps_failing(n)) {
        return APPLICATION_FAILING;
    }
    if (has_one_waiting(n)) {
        return peer_host_count(node_member_host(n, view.transfer), APPLICATION_TIMED)
                   ? APPLICATION_MOVING
                   : APPLICATION_NOWHERE;
    }
    if (view.phase == TRANSFER_STOP) {
        return APPLICATION_MOVING;
    }
    if (peer_host_count(own, APPLICATION_RANKS)) {
        return APPLICATION_RUNS;
    }
    if (a->has_crashed && own.failures) {
        return APPLICATION_NOWHERE;
    }
    return a->tenure.has_finished ? APPLICATION_DONE : APPLICATION_NONE;
}

/* ---- For the choice of a successor ---- */

/* A release before 0.6.0 may have an exec, so it is better than a voter that surely has none. */
static struct successor_host offer_of(const struct node *n, struct peer_host host)
{
    const bool may_have_one = !host.is_told && n->applications.tenure.had_one;

    return (struct successor_host){.applications =
                                       2 * peer_host_weight(host, APPLICATION_RANKS) + may_have_one,
                                   .is_drained = host.is_drained,
                                   .has_failed = host.failures > 0,
                                   .failed_ms_ago = host.failed_ms_ago};
}

void hosts_tell_core(struct node *n)
{
    const struct raft_membership *m = raft_membership(n->raft);

    raft_set_application(n->raft, n->applications.tenure.had_one, n->applications.grace_ms);
    for (uint32_t i = 0; i < m->members_count && view_of(n).state == RAFT_LEADER; i++) {
        const raft_id id = m->members[i].id;

        raft_set_host(n->raft, id, offer_of(n, node_member_host(n, id)));
    }
}
