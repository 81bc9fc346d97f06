#include "comeback.h"

#include "contestants.h"
#include "operator.h"
#include "recovery.h"

void comeback_setup(struct sim *s)
{
    struct sim_knobs *k = &s->knobs;

    k->hosts = (uint32_t)sim_range(s, 4, 6);
    k->founders = (1U << k->hosts) - 1;
    k->churn = true;
    k->moves = false;
    k->faults = k->loss = k->hold = k->install_crash = 0;
    s->level_1 = true;
    sim_push(s, SIM_EV_LINKS, 1000, 0);
}

static sim_us patience(const struct sim *s)
{
    return sim_timeouts(s, 100) + 200 * sim_slowness(s);
}

static void part(struct sim *s, const struct sim_host *a, const struct sim_host *b, bool blocked)
{
    s->links[a->id - 1][b->id - 1].blocked = s->links[b->id - 1][a->id - 1].blocked = blocked;
}

static void isolate(struct sim *s, const struct sim_host *h)
{
    sim_trace(s, h, "is cut off");
    for (const struct sim_host *other = s->hosts; other < s->hosts + s->knobs.hosts; other++) {
        part(s, h, other, other != h);
    }
}

/* The operator asks until the host is a voter, or no member. */
static void change(struct sim *s, struct sim_host *via, enum peer_change_kind kind, raft_id id)
{
    const enum raft_role wanted = kind == PEER_CHANGE_ADD ? RAFT_VOTER : (enum raft_role)0;
    const sim_us round = sim_timeouts(s, 3) + 8 * sim_slowness(s), until = s->now + 4 * patience(s);

    while (members_now(s)->of[id - 1].role != wanted) {
        if (s->now > until) {
            sim_violation(s, via, "no recovery: the change of node %u does not succeed", id);
        }
        if (kind != PEER_CHANGE_ADD || !operator_correct_timeout(s, &s->hosts[id - 1])) {
            operator_ask(s, via, (struct peer_change){.kind = kind, .id = id}, round);
        }
        (void)sim_run_until(s, s->now + round, NULL);
    }
}

static bool all_have_the_membership(struct sim *s)
{
    const struct sim_members *now = members_now(s);

    for (const struct sim_host *h = s->hosts; now && h < s->hosts + s->knobs.hosts; h++) {
        if (members_has(now, h) && h->force.index != now->index) {
            return false;
        }
    }
    return now != NULL;
}

static void settle(struct sim *s)
{
    if (!sim_run_until(s, s->now + patience(s), all_have_the_membership)) {
        sim_violation(s, NULL, "no recovery: a member lacks the membership");
    }
}

/* The leader may hand over at once, if `away` has not noticed yet that its third link is dead. */
static bool work_together(const struct sim_host *back, const struct sim_host *away)
{
    return away->view.leader == back->id ||
           (away->view.state == RAFT_LEADER && back->view.leader == away->id);
}

/* With TLS, a node that has the removal has to ask for the operator, and to wait for the answer. */
static void await_leader(struct sim *s, const struct sim_host *back, struct sim_host *away,
                         bool needs_operator)
{
    const sim_us until = s->now + patience(s);
    bool has_asked = false;

    while (!work_together(back, away) || away->force.index != members_now(s)->index) {
        if (s->now > until) {
            sim_violation(s, away, "no recovery: it does not follow node %u, which was added again",
                          back->id);
        }
        if (needs_operator && !has_asked && host_is_up(away) &&
            recovery_names_ignored(s, away, back->id)) {
            operator_ask(s, away, (struct peer_change){.kind = PEER_CHANGE_ADD, .id = back->id},
                         patience(s));
            has_asked = true;
        }
        (void)sim_run_until(s, s->now + sim_timeouts(s, 1), NULL);
    }
    if (needs_operator && !has_asked) {
        sim_violation(s, away, "it follows the removed id %u without a proof", back->id);
    }
}

void comeback_run(struct sim *s)
{
    const uint32_t hosts = s->knobs.hosts, first = (uint32_t)sim_range(s, 0, hosts);
    struct sim_host *stays = &s->hosts[first], *away = &s->hosts[(first + 1) % hosts];
    struct sim_host *back = &s->hosts[(first + 2) % hosts];

    settle(s);
    const bool has_removal = !sim_chance(s, 250000);
    if (!has_removal) {
        isolate(s, away);
    }
    change(s, stays, PEER_CHANGE_REMOVE, back->id);
    if (has_removal) {
        settle(s);
        isolate(s, away);
    }
    disk_wipe(s, back, false);
    back->founder_listed = false;
    change(s, stays, PEER_CHANGE_ADD, back->id);
    for (uint32_t i = 3; i < hosts; i++) {
        change(s, stays, PEER_CHANGE_REMOVE, s->hosts[(first + i) % hosts].id);
    }
    isolate(s, stays);
    if (sim_chance(s, 500000)) {
        host_crash(s, away, "before it comes back");
    }
    part(s, away, back, false);
    await_leader(s, back, away, has_removal && !s->config.has_no_tls);
}
