/* Invariant 34, in a simulation of its own: links between followers fail for good, and then as many
 * voters as `health` tolerates. */
#include "contestants.h"
#include "hints.h"
#include "sim.h"

#include "core/raft/raft.h"

static bool has_written(struct sim *s)
{
    for (const struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        if (host_is_up(h) && h->recovered) {
            return true;
        }
    }
    return false;
}

static bool writes(struct sim *s)
{
    for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        h->recovered = false;
    }
    return sim_run_until(s, s->now + sim_timeouts(s, 60), has_written);
}

static void cut_links(struct sim *s, const struct sim_host *leader)
{
    const uint32_t hosts = s->knobs.hosts;

    for (uint64_t left = sim_dice(s, hosts * hosts / 2); left > 0; left--) {
        const uint64_t from = sim_dice(s, hosts), to = sim_dice(s, hosts);

        if ((from != leader->id - 1 && to != leader->id - 1) || sim_dice(s, 16) == 0) {
            s->links[from][to].blocked = from != to;
        }
    }
}

/* The most that any member says. */
static uint32_t tolerated(struct sim *s)
{
    uint32_t most = 0;

    for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        struct node_health health;
        struct node_links links;

        node_health_get(h->node, host_clock(s, h), &health);
        node_links_get(h->node, &health, &links);
        most =
            health.reported_by && links.failures_tolerated > most ? links.failures_tolerated : most;
    }
    return most;
}

/* Its last entries reach only some followers, so their logs differ in a random order. */
static void spread_unevenly(struct sim *s, struct sim_host *leader)
{
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        s->links[leader->id - 1][sim_dice(s, s->knobs.hosts)].blocked = true;
        client_probe(s, leader);
        (void)sim_run_until(s, s->now + 10 * s->knobs.delay_max, NULL);
    }
}

static void lose(struct sim *s, struct sim_host *h)
{
    h->restart_in = sim_timeouts(s, 1000);
    host_crash(s, h, "one of the tolerated failures");
}

/* A planned change of the leader must not stop the writes either. */
static void step_down(struct sim *s, struct sim_host *leader)
{
    const raft_term term = leader->view.term;

    host_begin(s, leader);
    node_begin_shutdown(leader->node, host_clock(s, leader) + s->knobs.timeout_ms * 4);
    host_end(s, leader);
    const sim_us claims_end = s->now + sim_timeouts(s, 1);
    while (transfer_waits_for_apps(leader->view.transfer_phase) && s->now < claims_end) {
        (void)sim_run_until(s, s->now + 1000, NULL);
    }
    (void)sim_run_until(s, s->now + sim_timeouts(s, 0.5), NULL);
    if (!hints_leader_after(s, term)) {
        sim_breaks(s, leader, 34, "hands over to a voter that is not elected");
    }
}

/* A leader may give way to a voter that reaches more members. Its own missing links count only from
 * then on. Each successor reaches more, so this ends. */
static void await_reports(struct sim *s, const struct sim_host *leader)
{
    const sim_us lasting = 1000 * (sim_us)raft_lag_limit(s->knobs.timeout_ms);

    for (uint32_t left = s->knobs.hosts; leader; left--) {
        const raft_term term = leader->view.term;

        if (left == 0) {
            sim_breaks(s, NULL, 34, "the leader changes again and again");
            return;
        }
        (void)sim_run_until(s, s->now + lasting * 6 / 5 + sim_timeouts(s, 10), NULL);
        leader = hints_leader_after(s, term);
    }
}

void mesh_run(struct sim *s)
{
    s->knobs.notice = true;
    struct sim_host *leader = hints_settle(s);
    cut_links(s, leader);
    await_reports(s, leader);
    leader = hints_leader_after(s, 0);
    const uint32_t failures = tolerated(s);
    if (!failures || !leader) {
        return;
    }
    if (sim_dice(s, 4) == 0) {
        step_down(s, leader);
    } else {
        spread_unevenly(s, leader);
    }
    lose(s, leader);
    for (uint32_t i = 1; i < failures; i++) {
        lose(s, &s->hosts[sim_dice(s, s->knobs.hosts)]);
    }
    if (!writes(s)) {
        sim_breaks(s, NULL, 34, "no write after the loss of up to %u voters", failures);
    }
}
