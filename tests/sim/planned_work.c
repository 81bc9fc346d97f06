/* The work on a host. A member starts again only after a write without it. So a quorum that is lost
 * stays lost, and the verdict does not depend on any count of the voters. */
#include "contestants.h"
#include "planned.h"

enum { ELECTIONS = 60 }; /* in T: the wait for a write */

static bool probes(struct sim *s)
{
    for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        if (h->recovered) {
            return true;
        }
    }
    for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        if (host_is_up(h) && !h->probing && !h->retiring && members_has(members_now(s), h)) {
            client_probe(s, h);
        }
    }
    return false;
}

bool work_can_write(struct sim *s)
{
    for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        h->recovered = false;
    }
    return sim_run_until(s, s->now + sim_timeouts(s, ELECTIONS), probes);
}

void work_check_quorum(struct sim *s)
{
    struct buf down = BUF_INIT;

    if (work_can_write(s)) {
        return;
    }
    for (const struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        if (!host_is_up(h) && members_has(members_now(s), h)) {
            buf_printf(&down, " %u", h->id);
        }
    }
    sim_breaks(s, NULL, 35, "no write with %u voters; members that are down:%s",
               members_now(s)->voters, down.size ? buf_str(&down) : " none");
}

/* ---- The phases ---- */

/* Work by hand may begin long after its permit. */
void work_begin(struct site *site, bool reboots)
{
    site->work.reboots |= reboots;
    if (site->work.phase == WORK_NONE) {
        site->work.phase = WORK_AHEAD;
        site->work.ends_at = planned_soon(site->sim, sim_dice(site->sim, 2) ? 0.2 : 5);
    }
}

static void stop(struct site *site)
{
    struct sim *s = site->sim;
    struct sim_host *h = site->host;

    s->stats.stops++;
    site->work.phase = WORK_STOPPING;
    h->restart_in = SIM_NEVER / 2;
    if (sim_dice(s, 3) == 0) {
        host_crash(s, h, "its work kills it");
        return;
    }
    sim_trace(s, h, "is asked to stop for its work");
    h->retiring = true;
    h->retire_deadline = host_clock(s, h) + request_patience(s) / 1000;
    host_begin(s, h);
    node_begin_shutdown(h->node, h->retire_deadline);
    host_end(s, h);
}

static void await_end(struct site *site)
{
    if (!host_is_up(site->host)) {
        site->work.phase = WORK_DOWN;
        site->work.ends_at = planned_soon(site->sim, sim_dice(site->sim, 2) ? 0.5 : 4);
    }
}

static void start(struct site *site)
{
    work_check_quorum(site->sim);
    site->record.is_of_earlier_boot |= site->work.reboots;
    site->work.phase = WORK_NONE;
    site->work.reboots = false;
    host_start(site->sim, site->host);
}

void work_go_on(struct site *site)
{
    static site_fn *const ends[WORK_PHASES] = {
        [WORK_AHEAD] = stop, [WORK_STOPPING] = await_end, [WORK_DOWN] = start};

    if (site->work.phase != WORK_NONE && site->sim->now >= site->work.ends_at) {
        ends[site->work.phase](site);
    }
}
