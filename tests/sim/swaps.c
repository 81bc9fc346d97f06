#include "swaps.h"

#include "operator.h"

void swaps_setup(struct sim *s)
{
    struct sim_knobs *k = &s->knobs;

    k->churn = true;
    k->replace_after_ms = (uint32_t)sim_range(s, 1000, 1000 + 3 * k->timeout_ms);
    k->faults_until = sim_timeouts(s, 20) + 6000 * (sim_us)k->replace_after_ms;
    k->nemesis_every *= sim_range(s, 1, 6);
    k->operator_every *= 2;
    k->clients = 1;
}

void swaps_host_up(struct sim *s, struct sim_host *h)
{
    if (s->knobs.replace_after_ms) {
        node_set_replace_after(h->node, s->knobs.replace_after_ms);
        node_set_drained(h->node, h->is_drained); /* so that it reports on its host */
    }
}

/* Returns a running host with this role, or NULL. A learner has no `auto_promote`. */
static struct sim_host *pick(struct sim *s, enum raft_role role)
{
    const struct sim_members *now = members_now(s);
    const uint32_t start = (uint32_t)sim_range(s, 0, s->knobs.hosts);

    for (uint32_t i = 0; now && i < s->knobs.hosts; i++) {
        const uint32_t at = (start + i) % s->knobs.hosts;
        struct sim_host *h = &s->hosts[at];

        if (now->of[at].role == role && !now->of[at].auto_promote && host_is_up(h) &&
            h->paused_until <= s->now && !h->retiring) {
            return h;
        }
    }
    return NULL;
}

static bool all_voters_run(const struct sim *s)
{
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        if (members_now(s)->of[i].role == RAFT_VOTER && !host_is_up(&s->hosts[i])) {
            return false;
        }
    }
    return true;
}

void swaps_act(struct sim *s)
{
    struct sim_host *voter = pick(s, RAFT_VOTER);

    if (!voter || s->open_count + 8 > SIM_OPEN_MAX) {
        return;
    }
    const struct sim_host *newcomer = pick(s, (enum raft_role)0);
    const bool has_three = members_now(s)->voters >= 3;

    if (has_three && pick(s, RAFT_LEARNER) && all_voters_run(s)) {
        voter->restart_in = sim_range(s, 500, 3000) * s->knobs.replace_after_ms;
        host_crash(s, voter, "it stays down for long");
    } else if (newcomer) {
        operator_ask(
            s, voter,
            (struct peer_change){.kind = PEER_CHANGE_ADD, .id = newcomer->id, .learner = has_three},
            sim_timeouts(s, 6));
    }
}

struct sim_swap swaps_between(const struct sim_members *a, const struct sim_members *b)
{
    struct sim_swap swap = {0};

    for (uint32_t i = 0; i < SIM_HOSTS_MAX; i++) {
        if (a->of[i].role == RAFT_VOTER && b->of[i].role == RAFT_LEARNER) {
            swap.voter = i + 1;
        } else if (a->of[i].role == RAFT_LEARNER && !a->of[i].auto_promote &&
                   b->of[i].auto_promote) {
            swap.learner = i + 1;
        }
    }
    return swap.voter && swap.learner ? swap : (struct sim_swap){0};
}

static bool is_asked_for(const struct sim *s, struct sim_swap swap)
{
    for (const struct sim_change *c = s->changes; c && c < s->changes + s->changes_count; c++) {
        if (c->may_act && c->want.replaces == swap.voter && c->want.id == swap.learner) {
            return true;
        }
    }
    return false;
}

void swaps_check_turn(struct sim *s, struct sim_host *h, const struct sim_members *before)
{
    struct raft_peer_view voter = {0};
    struct sim_members now;

    members_read(s, raft_membership(node_raft(h->node)), &now);
    const struct sim_swap swap = swaps_between(before, &now);
    if (!swap.voter || is_asked_for(s, swap)) {
        return;
    }
    if (!s->knobs.replace_after_ms) {
        sim_breaks(s, h, 39, "swaps node %u, although the setting is off", swap.voter);
    }
    (void)raft_get_peer_view(node_raft(h->node), swap.voter, &voter);
    if (voter.last_reply_at && host_clock(s, h) < voter.last_reply_at + s->knobs.replace_after_ms) {
        sim_breaks(s, h, 39, "swaps node %u, which has answered %llu ms ago", swap.voter,
                   (unsigned long long)(host_clock(s, h) - voter.last_reply_at));
    }
    s->stats.swaps++;
    if (!s->recovering && sim_chance(s, 400000)) {
        const sim_us round_trip = 2 * (s->knobs.disk_max + s->knobs.delay_max);

        s->stats.swaps_cut++;
        sim_push(s, SIM_EV_STRIKE, s->now + sim_range(s, 0, round_trip), (uint8_t)(h->id - 1));
    }
}
