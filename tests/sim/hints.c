/* Hints, and invariant 30. The bounds of an early election are a few milliseconds, and the delays
 * of the usual simulation would hide a mistake of rounding. So in a simulation of its own, messages
 * and disks take microseconds, and the leader fails at the worst phase and rate of the clocks. */
#include "hints.h"
#include "contestants.h"

typedef unsigned long long ull;

enum { ROUNDS = 4, DELAY_US = 10, PHASES = 9 /* a clock at 0.9 meets one at 1.1 in so many */ };

/* Mostly after the last messages, which would cancel the hint. */
void hints_give(struct sim *s, uint32_t to, uint32_t gone)
{
    const struct sim_host *h = &s->hosts[to];

    if (to == gone || !host_is_up(h)) {
        return;
    }
    sim_us wait = s->knobs.delay_max + sim_dice(s, s->knobs.delay_max);
    struct sim_event *e = sim_push(s, SIM_EV_GONE, s->now + wait, (uint8_t)to);
    e->peer = (uint8_t)gone;
    e->life = h->life;
}

/* ---- The simulation of its own ---- */

void hints_setup_calm(struct sim *s, uint32_t hosts, uint32_t timeout)
{
    s->knobs = (struct sim_knobs){.hosts = hosts,
                                  .founders = (1U << hosts) - 1,
                                  .timeout_ms = timeout,
                                  .bounded_clocks = true,
                                  .delay_min = 1,
                                  .delay_max = DELAY_US,
                                  .disk_min = 1,
                                  .disk_max = DELAY_US,
                                  .keep_entries = 1000,
                                  .keep_bytes = 1 << 20,
                                  .hold_bytes = 1 << 20,
                                  .piece_bytes = 1 << 16,
                                  .stall_after = (sim_us)timeout * 4000};
    s->config.raft.election_timeout_ms = timeout;
    s->config.raft.heartbeat_ms = timeout / 4 / PHASES * PHASES + 4; /* it meets each phase */
    s->config.state_bytes_max = 1U << 30;
    s->config.apply_entries_max = 256;
    s->level_1 = s->is_founded_earlier = s->recovering = true;
    sim_push(s, SIM_EV_LINKS, 1000, 0);
}

/* The rounding matters most if R is a small multiple of 5 ms, and if T is as short as it can be. */
void hints_setup(struct sim *s)
{
    static const uint32_t timeouts[] = {20, 45, 125, 250, 500};
    uint32_t timeout = timeouts[sim_dice(s, sizeof timeouts / sizeof *timeouts)];

    hints_setup_calm(s, sim_dice(s, 3) ? 3 : 5 + 2 * (uint32_t)sim_dice(s, 2), timeout);
}

struct sim_host *hints_leader_after(struct sim *s, raft_term term)
{
    for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        if (host_is_up(h) && h->view.state == RAFT_LEADER && h->view.term > term) {
            return h;
        }
    }
    return NULL;
}

static bool all_follow(struct sim *s)
{
    const struct sim_host *leader = hints_leader_after(s, 0);

    for (const struct sim_host *h = s->hosts; leader && h < s->hosts + s->knobs.hosts; h++) {
        if (!host_is_up(h) || h->view.leader != leader->id ||
            h->view.last_index != leader->view.last_index) {
            return false;
        }
    }
    return leader;
}

struct sim_host *hints_settle(struct sim *s)
{
    network_heal(s);
    if (!sim_run_until(s, s->now + sim_timeouts(s, 100), all_follow)) {
        sim_violation(s, NULL, "no recovery: the nodes do not follow one leader");
    }
    (void)sim_run_until(s, s->now + sim_timeouts(s, 1.2), NULL);
    return hints_leader_after(s, 0);
}

/* The last host has heard the leader just before its clock shows the next millisecond. */
static void wait_for_worst_phase(struct sim *s, const struct sim_host *leader)
{
    const struct sim_host *h = &s->hosts[s->knobs.hosts - 1];

    for (uint32_t i = 0; i < PHASES; i++) {
        (void)sim_run_until(s, leader->wake_at + 2 * (sim_us)DELAY_US, NULL);
        uint64_t shown_us = h->offset + (uint64_t)((double)(s->now - h->clock_base) * h->rate);
        if (leader->spoke_at + 3 * (sim_us)DELAY_US >= s->now && shown_us % 1000 > 880) {
            return;
        }
    }
}

static uint32_t count(const struct sim *s, enum raft_state state)
{
    uint32_t found = 0;

    for (const struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        found += host_is_up(h) && h->view.state == state;
    }
    return found;
}

/* If it lives, a firewall resets its connections, and it goes on with its leases. */
static void fail(struct sim *s, struct sim_host *leader)
{
    uint32_t at = leader->id - 1;

    if (sim_dice(s, 3) == 0) { /* only some followers get this write */
        s->links[at][sim_dice(s, s->knobs.hosts)].blocked = true;
        client_probe(s, leader);
    }
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        s->links[at][i].blocked = s->links[i][at].blocked = true;
        hints_give(s, i, at);
    }
    if (sim_dice(s, 4) == 0) {
        leader->restart_in = sim_timeouts(s, 1.2);
        host_crash(s, leader, "killed");
    }
}

/* Two candidates at the same microsecond may split the vote. */
static void check_election(struct sim *s, raft_term term)
{
    uint32_t r_ms = s->knobs.timeout_ms < 50 ? 2 : s->knobs.timeout_ms / 25;
    sim_us limit = (3 * (sim_us)r_ms + 1) * 10000 / 9 + 20 * (sim_us)DELAY_US;

    (void)sim_run_until(s, s->now + limit, NULL);
    if (!hints_leader_after(s, term) && count(s, RAFT_CANDIDATE) < 2) {
        sim_breaks(s, NULL, 30, "no leader %llu us after all voters got a hint", (ull)limit);
    }
}

static void check_minority(struct sim *s, const struct sim_host *leader)
{
    uint32_t at = leader->id - 1, hosts = s->knobs.hosts;
    raft_term term = leader->view.term;

    for (uint32_t i = 1; i <= hosts / 2; i++) {
        s->links[at][(at + i) % hosts].blocked = true;
        hints_give(s, (at + i) % hosts, at);
    }
    (void)sim_run_until(s, s->now + sim_timeouts(s, 1.2), NULL);
    for (struct sim_host *h = s->hosts; h < s->hosts + hosts; h++) {
        if (h->view.term != term) {
            sim_breaks(s, h, 30, "is in term %llu after the hints of a minority",
                       (ull)h->view.term);
        }
    }
}

/* The first two hosts lead in turn. One of them has a slow clock, and all others a fast one. */
void hints_run(struct sim *s)
{
    uint64_t slow = sim_dice(s, 2), offset = sim_dice(s, 1000000);

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        s->hosts[i].rate = i == slow ? 0.9 : 1.1;
        s->hosts[i].offset = i == slow ? s->hosts[i].offset : offset;
    }
    for (uint32_t round = 0; round < ROUNDS; round++) {
        struct sim_host *leader = hints_settle(s);
        raft_term term = leader->view.term;

        wait_for_worst_phase(s, leader);
        fail(s, leader);
        check_election(s, term);
        (void)sim_run_until(s, s->now + sim_timeouts(s, 1.2), NULL); /* the claims meet */
    }
    check_minority(s, hints_settle(s));
}
