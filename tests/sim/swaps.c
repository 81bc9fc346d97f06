#include "swaps.h"

#include "base/minmax.h"
#include "contestants.h"
#include "operator.h"
#include "stops.h"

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
    h->optimal = (typeof(h->optimal)){};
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
        const struct sim_host *h = &s->hosts[i];

        if (members_now(s)->of[i].role == RAFT_VOTER &&
            (!host_is_up(h) || h->stop.limit || h->low || h->stall_until > s->now)) {
            return false;
        }
    }
    return true;
}

/* Makes the voter unfit in one of the ways for which it may lose its vote. */
static void fail_for(struct sim *s, struct sim_host *h, sim_us duration)
{
    const uint64_t way = sim_range(s, 0, 5);

    if (way == 0) {
        sim_trace(s, h, "its disk hangs for long");
        h->stall_until = s->now + duration;
    } else if (way == 1) {
        sim_trace(s, h, "its disk is low until the faults stop");
        h->low = true;
        host_room(h);
    } else if (way == 2) {
        h->restart_in = duration;
        stops_request(s, h, 6 * s->knobs.timeout_ms);
    } else {
        h->restart_in = duration;
        host_crash(s, h, "it stays down for long");
    }
}

void swaps_act(struct sim *s)
{
    struct sim_host *voter = pick(s, RAFT_VOTER);

    if (!voter || s->open_count + 8 > SIM_OPEN_MAX) {
        return;
    }
    const struct sim_host *newcomer = pick(s, (enum raft_role)0);
    const bool has_three = members_now(s)->voters >= 3;
    const bool may_change = pick(s, RAFT_LEARNER) || members_now(s)->voters % 2 == 0;

    if (has_three && may_change && all_voters_run(s)) {
        fail_for(s, voter, sim_range(s, 500, 3000) * s->knobs.replace_after_ms);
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

/* Returns the swap, or else the promotion or demotion, that is no step of an earlier change. */
static struct sim_swap role_change_between(const struct sim_members *a, const struct sim_members *b)
{
    struct sim_swap c = swaps_between(a, b);

    for (uint32_t i = 0; !c.voter && !c.learner && i < SIM_HOSTS_MAX; i++) {
        if (a->of[i].role == RAFT_VOTER && b->of[i].role == RAFT_LEARNER) {
            c.voter = i + 1;
        } else if (a->of[i].role == RAFT_LEARNER && !a->of[i].auto_promote &&
                   b->of[i].role == RAFT_VOTER) {
            c.learner = i + 1;
        }
    }
    return c;
}

bool swaps_may_be_unasked(const struct sim_members *a, const struct sim_members *b)
{
    const struct sim_swap c = role_change_between(a, b);

    return !c.voter != !c.learner && a->voters % 2 == 0; /* from an odd number, neither can gain */
}

/* A leader may continue a change for some time after its request has ended. */
static bool is_asked_for(const struct sim *s, struct sim_swap change)
{
    const bool is_swap = change.voter && change.learner;

    for (const struct sim_change *c = s->changes; c && c < s->changes + s->changes_count; c++) {
        const bool is_recent = c->over_at == SIM_NEVER || s->now < c->over_at + sim_timeouts(s, 12);
        const bool fits = is_swap ? c->want.replaces == change.voter && c->want.id == change.learner
                          : change.voter
                              ? c->want.kind == PEER_CHANGE_DEMOTE && c->want.id == change.voter
                              : (c->want.kind == PEER_CHANGE_PROMOTE || c->want.replaces) &&
                                    c->want.id == change.learner;

        if (c->may_act && fits && (is_swap || is_recent)) {
            return true;
        }
    }
    return false;
}

/* What a leader sees of the members, with a bit for each host. */
struct sight {
    struct node_health health;
    uint32_t voters, learners, healthy;
    bool lacks_link;
};

static struct sight sight_of(struct sim *s, const struct sim_host *h)
{
    struct sight v = {};
    struct node_links links;

    node_health_get(h->node, host_clock(s, h), &v.health);
    node_links_get(h->node, &v.health, &links);
    for (uint32_t i = 0; i < v.health.count; i++) {
        const struct node_member_health *m = &v.health.members[i];

        *(m->role == RAFT_VOTER ? &v.voters : &v.learners) |= 1U << m->id;
        v.healthy |= (uint32_t)(m->ability == RAFT_HEALTHY) << m->id;
    }
    for (uint32_t i = 0; i < links.mesh.count; i++) {
        v.lacks_link |= links.mesh.missing_links[MESH_NOW][i] != 0;
    }
    return v;
}

/* Returns the healthy voters beyond a quorum, which may be fewer than 0. */
static int margin(const struct sight *v, uint32_t voters)
{
    return __builtin_popcount(voters & v->healthy) - (__builtin_popcount(voters) / 2 + 1);
}

void swaps_note_turn(struct sim *s, struct sim_host *h)
{
    if (!s->has_swaps || !host_is_up(h) || h->view.state != RAFT_LEADER) {
        h->optimal.since = 0;
        return;
    }
    const struct sight v = sight_of(s, h);
    const mono_ms now = host_clock(s, h);

    if (!v.health.reported_by || v.health.voters % 2 == 0 || v.voters & ~v.healthy ||
        v.lacks_link) {
        h->optimal.since = 0;
    } else if (!h->optimal.since) {
        h->optimal.since = h->optimal.answered_at = now;
        for (raft_id id = 1; id <= s->knobs.hosts; id++) {
            struct raft_peer_view peer = {};

            if (id != h->id && v.voters >> id & 1) {
                (void)raft_get_peer_view(node_raft(h->node), id, &peer);
                h->optimal.answered_at = mono_earlier(h->optimal.answered_at, peer.last_reply_at);
            }
        }
    } else if (now > h->optimal.since + h->timeout_ms / 2) {
        h->optimal.last_at = h->optimal.answered_at;
        h->optimal.since = 0;
    }
}

static void check_unasked_change(struct sim *s, struct sim_host *h, struct sim_swap c)
{
    const struct sight v = sight_of(s, h);
    const uint32_t old = c.voter ? 1U << c.voter : 0, new = c.learner ? 1U << c.learner : 0;
    const uint32_t after = v.voters | new, before = (after | old) & ~new;
    const char *fault =
        !s->knobs.replace_after_ms ? "the setting is off"
        : c.voter == h->id         ? "it leads"
        : new & ~v.healthy         ? "the learner is not healthy"
        : margin(&v, after) <= margin(&v, before) && !(old && new && v.lacks_link)
            ? "that gains nothing"
        : h->optimal.last_at && host_clock(s, h) < h->optimal.last_at + s->knobs.replace_after_ms
            ? "all was well within the set time"
            : nullptr;

    if (fault) {
        sim_breaks(s, h, 39, "demotes node %u and promotes node %u, although %s", c.voter,
                   c.learner, fault);
    }
}

void swaps_check_turn(struct sim *s, struct sim_host *h, const struct sim_members *before)
{
    struct sim_members now;

    members_read(s, raft_membership(node_raft(h->node)), &now);
    const struct sim_swap c = role_change_between(before, &now);
    const bool is_swap = c.voter && c.learner;

    /* outcome.c refuses the other changes that lack a request */
    if (!(is_swap || (s->has_swaps && swaps_may_be_unasked(before, &now))) || is_asked_for(s, c)) {
        return;
    }
    check_unasked_change(s, h, c);
    if (!is_swap) {
        ++*(c.voter ? &s->stats.demotions : &s->stats.promotions);
        return;
    }
    s->stats.swaps++;
    if (!s->recovering && sim_chance(s, 400000)) {
        const sim_us round_trip = 2 * (s->knobs.disk_max + s->knobs.delay_max);

        s->stats.swaps_cut++;
        sim_push(s, SIM_EV_STRIKE, s->now + sim_range(s, 0, round_trip), (uint8_t)(h->id - 1));
    }
}

/* ---- Rest ---- */

/* Returns a member whose role this leader should have changed, or 0. */
static raft_id find_undone_change(struct sim *s, const struct sim_host *h)
{
    const struct sight v = sight_of(s, h);
    const bool is_even = v.health.voters % 2 == 0;

    for (raft_id id = 1; margin(&v, v.voters) >= 0 && id <= s->knobs.hosts; id++) {
        const bool is_failed_voter = id != h->id && (v.voters & ~v.healthy) >> id & 1;
        const struct node_spare spare =
            node_choose_spare(h->node, &v.health, is_failed_voter ? id : 0, &(uint32_t){});

        if (is_failed_voter && is_even) {
            return id;
        }
        if ((is_failed_voter || is_even) && spare.id && !spare.obstacle) {
            return spare.id;
        }
    }
    return 0;
}

void swaps_check_rest(struct sim *s)
{
    /* by the slowest clock, with the time to notice a fault and to elect a leader */
    const sim_us wait = 2000 * ((sim_us)s->knobs.replace_after_ms + 2000) + sim_timeouts(s, 12) +
                        40 * sim_slowness(s);
    struct sim_host *voter = members_now(s)->voters >= 3 ? pick(s, RAFT_VOTER) : nullptr;
    uint32_t committed;
    uint64_t elections;

    if (voter) {
        fail_for(s, voter, SIM_NEVER / 2);
    }
    for (uint32_t rounds = 0;; rounds++) {
        committed = s->committed_count;
        elections = s->stats.elections;
        (void)sim_run_until(s, s->now + wait, nullptr);
        if (committed == s->committed_count) {
            break;
        }
        if (rounds == 2) { /* one change for the fault, and one for an even number of voters */
            sim_breaks(s, nullptr, 39, "the roles do not come to rest");
        }
    }
    for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        const bool has_led = host_is_up(h) && h->view.state == RAFT_LEADER && !h->stalled &&
                             elections == s->stats.elections && !s->knobs.slow;

        if (has_led && find_undone_change(s, h)) {
            sim_breaks(s, h, 39, "leaves the role of node %u as it is", find_undone_change(s, h));
        }
    }
}
