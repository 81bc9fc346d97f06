#include "setup.h"
#include "swaps.h"

#include <stdio.h>

#include "../lib/chance.h"
#include "base/crc.h"

void setup_usual_limits(struct node_config *c)
{
    c->raft.append_bytes_max = 64 * 1024;
    c->raft.append_entries_max = 256;
    c->raft.inflight_bytes_max = 1024 * 1024;
    c->raft.inflight_msgs_max = 64;
    c->raft.cache_bytes_max = 1024 * 1024;
    c->batch_bytes_max = 1024 * 1024;
}

/* The usual value, or a random one from low to high, which sets `tiny`. */
static uint32_t mostly(struct sim *s, uint32_t usual, uint32_t low, uint32_t high, bool *tiny)
{
    if (sim_chance(s, 500000)) {
        return usual;
    }
    *tiny = true;
    return (uint32_t)sim_range(s, low, high);
}

static void setup_limits(struct sim *s)
{
    struct node_config *c = &s->config;
    struct sim_knobs *k = &s->knobs;
    bool tiny = false, ignored = false;

    c->raft.election_timeout_ms = k->timeout_ms;
    c->raft.heartbeat_ms = k->timeout_ms / (uint32_t)sim_range(s, 3, 8);
    c->raft.append_bytes_max = mostly(s, 64 * 1024, 1, 2000, &tiny);
    c->raft.append_entries_max = mostly(s, 256, 1, 8, &tiny);
    c->raft.inflight_bytes_max = mostly(s, 1024 * 1024, 1, 2000, &tiny);
    c->raft.inflight_msgs_max = mostly(s, 64, 1, 6, &tiny);
    c->raft.cache_bytes_max = mostly(s, 1024 * 1024, 0, 1000, &ignored);
    c->state_bytes_max = 1U << 30;
    c->apply_entries_max = mostly(s, 256, 1, 5, &ignored);
    c->batch_bytes_max = mostly(s, 1024 * 1024, 1, 1000, &tiny);
    /* With one entry per round trip and slow links the queue would never empty, which tests
     * nothing. */
    double slow = tiny ? 0.02 : 0.2;
    k->delay_min = sim_range(s, 50, 2000);
    k->delay_max =
        k->delay_min + sim_range(s, 50, sim_timeouts(s, sim_chance(s, 200000) ? slow : 0.02));
    k->disk_min = sim_range(s, 20, 2000);
    k->disk_max =
        k->disk_min + sim_range(s, 20, sim_timeouts(s, sim_chance(s, 200000) ? slow * 2 : 0.01));
}

/* In some simulations messages and disk commits are slow, even after the faults, and everything
 * has to work all the same. The random numbers come from a generator of their own, so existing
 * seeds keep their meaning. */
static void setup_slowness(struct sim *s)
{
    struct sim_knobs *k = &s->knobs;
    struct prng prng;

    prng_seed(&prng, ~s->seed);
    k->slow = !s->hunt && prng_chance(&prng, 120000);
    if (!k->slow) {
        return;
    }
    uint64_t timeout = sim_timeouts(s, 1);
    bool disks = prng_chance(&prng, 700000);
    if (disks) { /* a commit takes up to several election timeouts, on every host */
        k->disk_min = prng_range(&prng, timeout / 10, timeout * 4);
        k->disk_max = k->disk_min + prng_range(&prng, 20, k->disk_min / 2 + 21);
    }
    if (!disks || prng_chance(&prng, 300000)) {
        k->delay_min = prng_range(&prng, timeout / 10, timeout);
        k->delay_max = k->delay_min + prng_range(&prng, 20, k->delay_min / 5 + 21);
    }
    setup_usual_limits(&s->config);
}

static void setup_moves(struct sim *s)
{
    struct prng prng;

    prng_seed(&prng, s->seed ^ UINT64_C(0xadd4e55));
    s->knobs.moves = !s->hunt && prng_chance(&prng, 200000);
}

void setup_knobs(struct sim *s)
{
    static const uint32_t timeouts[] = {150, 300, 500, 1000};
    struct sim_knobs *k = &s->knobs;
    bool is_long = sim_chance(s, 30000);

    k->hosts = sim_chance(s, 650000) ? (sim_chance(s, 500000) ? 3 : 5)
                                     : (uint32_t)sim_range(s, 1, SIM_HOSTS_USUAL + 1);
    k->timeout_ms = timeouts[sim_range(s, 0, 4)];
    k->bounded_clocks = !sim_chance(s, 100000);
    k->notice = sim_chance(s, 600000);
    k->wire = sim_chance(s, 250000);
    k->batch_turns = sim_chance(s, 500000);
    k->faults_early = sim_chance(s, 200000);
    k->loss = sim_chance(s, 400000) ? 0 : (uint32_t)sim_range(s, 0, 100000);
    k->dup = sim_chance(s, 500000) ? 0 : (uint32_t)sim_range(s, 0, 100000);
    k->hold = sim_chance(s, 500000) ? 0 : (uint32_t)sim_range(s, 0, 30000);
    k->stall_after = sim_range(s, sim_timeouts(s, 0.6), sim_timeouts(s, 4));
    k->nemesis_every = sim_timeouts(s, 0.3 + (double)sim_range(s, 0, 20) / 10.0);
    k->faults_until = sim_timeouts(s, is_long ? 300.0 : (double)sim_range(s, 15, 80));
    k->clients = (uint32_t)sim_range(s, 1, SIM_CLIENTS_MAX + 1);
    k->think_max = sim_timeouts(s, 0.1 + (double)sim_range(s, 0, 20) / 10.0);
    k->churn = sim_chance(s, 600000);
    k->checkpoint_chance = sim_chance(s, 800000) ? (uint32_t)sim_range(s, 5000, 300000) : 0;
    k->keep_entries = sim_chance(s, 700000) ? sim_range(s, 0, 40) : 1000;
    k->keep_entries = sim_chance(s, 150000) ? 0 : k->keep_entries;
    k->keep_apart = sim_chance(s, 500000) ? 300000 : 0;
    k->install_slow = sim_chance(s, 500000) ? 400000 : 0;
    k->install_crash = sim_chance(s, 500000) ? 150000 : 0;
    k->shorter = sim_chance(s, 250000) ? 500000 : 0;
    k->keep_bytes = sim_chance(s, 500000) ? sim_range(s, 100, 4000) : 1 << 20;
    k->hold_bytes = sim_chance(s, 500000) ? k->keep_bytes * 2 : 1 << 20;
    k->piece_bytes = sim_chance(s, 700000) ? (uint32_t)sim_range(s, 300, 3000) : 256 * 1024;
    k->operator_every = sim_timeouts(s, 1.0 + (double)sim_range(s, 0, 30) / 10.0);
    k->sidecar_every = sim_timeouts(s, 0.05 + (double)sim_range(s, 0, 10) / 20.0);
    setup_limits(s);
    nemesis_setup(s);
    setup_slowness(s);
    setup_moves(s);
}

static double clock_rate(struct sim *s)
{
    if (!s->knobs.bounded_clocks) {
        return 0.5 + (double)sim_range(s, 0, 1500) / 1000.0;
    }
    if (s->hunt) {
        return sim_chance(s, 500000) ? 0.9 : 1.1;
    }
    return sim_chance(s, 300000) ? 1.0 : 0.9 + (double)sim_range(s, 0, 201) / 1000.0;
}

/* With membership changes there are spare hosts, and only some hosts found the cluster. */
static void setup_founders(struct sim *s)
{
    struct sim_knobs *k = &s->knobs;

    k->founders = (1U << k->hosts) - 1;
    if (!k->churn) {
        return;
    }
    k->hosts = sim_chance(s, 600000) ? (uint32_t)sim_range(s, 4, 6)
                                     : (uint32_t)sim_range(s, 2, SIM_HOSTS_USUAL + 1);
    k->founders = (uint32_t)sim_range(s, 1, 1U << k->hosts);
    if (sim_chance(s, 500000)) { /* the usual case: three */
        k->founders |= (uint32_t)sim_range(s, 1, 1U << k->hosts);
    }
    s->final_steps = 2;
}

/* One seed in 40 has as many hosts as a cluster may have voters. With changes, one may be spare. */
static void setup_largest(struct sim *s)
{
    uint64_t dice = hash64_mix(s->seed, SIM_HOSTS_MAX) % 80;

    if (dice < 2 && !s->hunt) {
        s->knobs.hosts = SIM_HOSTS_MAX;
        s->knobs.founders = (1U << (SIM_HOSTS_MAX - (dice && s->knobs.churn))) - 1;
    }
}

static void add_founder(struct sim *s, raft_id id)
{
    uint32_t at = s->config.founders_count++;

    s->config.founders[at].id = id;
    (void)snprintf(s->config.founders[at].address, sizeof s->config.founders[at].address,
                   "10.0.0.%u:7400", id);
}

void setup_hosts(struct sim *s)
{
    bool alone = (s->knobs.founders & (s->knobs.founders - 1)) == 0;
    bool bootstraps = alone && sim_chance(s, 500000);

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        struct sim_host *h = &s->hosts[i];

        bool founds = s->knobs.founders & (1U << i);

        h->sim = s;
        h->id = i + 1;
        h->store = disk_new(h);
        h->rate = clock_rate(s);
        h->offset = sim_range(s, 0, 4) ? sim_range(s, 0, 4000000000U) : 0;
        h->founder_listed = founds && !bootstraps;
        h->bootstraps = founds && bootstraps;
        if (founds) {
            add_founder(s, h->id);
        }
        sim_push(s, SIM_EV_RESTART, 1 + sim_range(s, 0, sim_timeouts(s, 1)), (uint8_t)i);
    }
}

/* A short run with few writes, in which the operator's requests overlap. */
static void setup_density(struct sim *s)
{
    struct sim_knobs *k = &s->knobs;

    k->churn = true;
    k->operator_every = sim_timeouts(s, 0.1 + (double)sim_range(s, 0, 8) / 20.0);
    k->faults_until = sim_timeouts(s, (double)sim_range(s, 12, 30));
    k->nemesis_every *= 2;
    k->clients = 1;
}

void setup_all(struct sim *s)
{
    setup_knobs(s);
    if (s->is_dense) {
        setup_density(s);
    }
    if (s->has_swaps) {
        swaps_setup(s);
    }
    setup_founders(s);
    setup_largest(s);
    setup_hosts(s);
    for (uint32_t i = 0; i < s->knobs.clients; i++) {
        sim_push(s, SIM_EV_CLIENT, sim_range(s, 0, s->knobs.think_max), 0)->number = i;
    }
    sim_push(s, SIM_EV_LINKS, 1000, 0);
    if (s->knobs.churn) {
        sim_push(s, SIM_EV_OPERATOR, sim_timeouts(s, 3), 0);
        sim_push(s, SIM_EV_SIDECAR, sim_timeouts(s, 2), 0);
        s->knobs.sidecars = sim_chance(s, 500000) ? 0 : (uint32_t)sim_range(s, 0, 1000000);
    }
    if (s->has_applications) {
        applications_setup(s);
    } else if (s->knobs.churn) {
        execs_setup(s);
    }
    if (!s->level_1) {
        owners_setup(s);
        watchers_setup(s);
    }
    sim_push(s, SIM_EV_NEMESIS, s->knobs.faults_early ? 1000 : sim_timeouts(s, 4), 0);
    sim_trace(s, NULL,
              "%u nodes, founders %x, T %u ms, clocks %s, %s, faults %x, loss %u dup %u hold %u, "
              "delay %llu "
              "to %llu us, disk %llu to %llu us",
              s->knobs.hosts, s->knobs.founders, s->knobs.timeout_ms,
              s->knobs.bounded_clocks ? "bounded" : "wild", s->knobs.churn ? "churn" : "no churn",
              s->knobs.faults, s->knobs.loss, s->knobs.dup, s->knobs.hold,
              (unsigned long long)s->knobs.delay_min, (unsigned long long)s->knobs.delay_max,
              (unsigned long long)s->knobs.disk_min, (unsigned long long)s->knobs.disk_max);
}
