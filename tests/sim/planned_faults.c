/* The faults of planned work: links that are missing, and voters that are dead or whose disks hang.
 * They all come before the first step, and they stay. */
#include "contestants.h"
#include "hints.h"
#include "planned.h"

static bool are_linked(const struct sim *s, uint32_t a, uint32_t b)
{
    return !network_is_blocked(s, a, b) && !network_is_blocked(s, b, a);
}

/* Mostly a voter. */
static uint32_t pick_end(struct sim *s)
{
    return (uint32_t)sim_dice(s, sim_dice(s, 8) ? members_now(s)->voters : s->knobs.hosts);
}

/* No member can know of a missing link before the connection has timed out. Some steps begin
 * while the members still take it for a short interruption. */
static void cut_links(struct sim *s)
{
    const uint32_t leader = hints_leader_after(s, 0)->id - 1;

    for (uint64_t left = 1 + sim_dice(s, members_now(s)->voters - 2); left > 0;) {
        const uint32_t from = pick_end(s), to = pick_end(s);

        if (from != to && ((from != leader && to != leader) || sim_dice(s, 16) == 0)) {
            sim_trace(s, &s->hosts[from], "loses its link to %u", to + 1);
            s->links[from][to].blocked = true;
            left--;
        }
    }
    (void)sim_run_until(s, planned_soon(s, 6) + sim_timeouts(s, 4), NULL);
}

/* Can this voter lead without that one? */
static bool can_spare(const struct sim *s, const struct site *sites, uint32_t leader, uint32_t lost)
{
    uint32_t left = 0;

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        left += members_now(s)->of[i].role == RAFT_VOTER && !sites[i].is_faulty && i != lost &&
                are_linked(s, leader, i);
    }
    return left > members_now(s)->voters / 2;
}

static void fail(struct site *site)
{
    struct sim_host *h = site->host;

    site->is_faulty = true;
    if (sim_dice(site->sim, 2)) {
        sim_trace(site->sim, h, "has a disk that hangs");
        h->stall_until = SIM_NEVER / 2;
        return;
    }
    h->restart_in = SIM_NEVER / 2;
    host_crash(site->sim, h, "it is dead");
}

/* The steps begin at once, while these voters still look able. With missing links, the others might
 * not elect a successor of the leader. */
static void fail_voters(struct sim *s, struct site *sites, bool lacks_links)
{
    const struct sim_host *leader = hints_leader_after(s, 0);

    for (uint64_t left = sim_dice(s, 3); leader && left > 0; left--) {
        const uint32_t lost = (uint32_t)sim_dice(s, members_now(s)->voters), at = leader->id - 1;

        if (!sites[lost].is_faulty && (lost != at || !lacks_links) &&
            can_spare(s, sites, at, lost)) {
            fail(&sites[lost]);
        }
    }
}

bool faults_choose(struct sim *s, struct site *sites)
{
    const bool lacks_links = sim_dice(s, 5) < 2;

    if (lacks_links) {
        cut_links(s);
    }
    if (!work_can_write(s)) {
        return false;
    }
    if (sim_dice(s, 3) > lacks_links) {
        fail_voters(s, sites, lacks_links);
    }
    return true;
}
