/* Any clients that run a child while their host leads. They use all that the protocol allows, which
 * is more than `raftctl exec` does (copies.c). The child ends at the latest when the claim expires.
 * If it ends earlier, the program reports that to its host. */
#include "sim.h"

typedef unsigned long long ull;

enum { PROGRAMS = 2 }; /* beside each host */

static bool answers(const struct sim *s, const struct sim_host *h)
{
    return host_is_up(h) && h->paused_until <= s->now;
}

static void connect_anew(struct sim_host *h, struct sim_exec *x)
{
    *x = (struct sim_exec){.phase = SIM_EXEC_ASKS, .client = ++h->clients};
}

/* The connection is lost, so the end of the child is never reported: the claim counts until it
 * expires. */
void exec_lose(struct sim_host *h, struct sim_exec *x)
{
    h->claim_until = mono_later(x->until, h->claim_until);
    connect_anew(h, x);
}

void execs_host_down(struct sim_host *h)
{
    for (uint32_t i = 0; i < SIM_EXECS; i++) {
        exec_lose(h, &h->execs[i]);
    }
    holders_done(&h->holders);
}

bool exec_hold(struct sim *s, struct sim_host *h, struct sim_exec *x, uint32_t grace_ms)
{
    mono_ms now = host_clock(s, h);
    struct node_status p;

    host_begin(s, h);
    node_status_for_holder(h->node, now, &p);
    if (p.is_leader) {
        if (!holders_record_claim(&h->holders, x->client, now, now + p.lease_remaining_ms,
                                  grace_ms)) {
            sim_violation(s, h, "%u holders are too many", h->holders.count);
        }
        node_record_holder_claim(h->node);
        sim_us until = claims_tell(s, h, &p);
        x->until = mono_later(until, x->until);
        sim_trace(s, h, "tells holder %llu that it leads, fence %llu, for %u ms", (ull)x->client,
                  (ull)p.fence, p.lease_remaining_ms);
    }
    host_end(s, h);
    return p.is_leader;
}

static bool somebody_acts(const struct sim *s, const struct sim_host *h)
{
    for (uint32_t i = 0; i < SIM_EXECS; i++) {
        if (h->execs[i].until > s->now) {
            return true;
        }
    }
    return false;
}

void exec_release(struct sim *s, struct sim_host *h, struct sim_exec *x)
{
    s->stats.releases += x->until > s->now;
    sim_trace(s, h, "hears that holder %llu has stopped", (ull)x->client);
    x->until = 0;
    x->phase = SIM_EXEC_ASKS;
    host_begin(s, h);
    if (holders_release(&h->holders, x->client, host_clock(s, h))) {
        if (somebody_acts(s, h)) {
            sim_violation(s, h, "counts no holders, and there are some");
        }
        node_claims_released(h->node);
    }
    host_end(s, h);
}

/* Some children stop quickly, others need all the time they have. */
static sim_us time_to_stop(struct sim *s, const struct sim_exec *x)
{
    sim_us left = x->until > s->now ? x->until - s->now : 0;

    return sim_range(s, 0, sim_chance(s, 600000) ? left / 8 : left);
}

/* Each of these returns the time until the program acts again. */

static sim_us asks(struct sim *s, struct sim_host *h, struct sim_exec *x)
{
    if (!answers(s, h)) {
        return sim_timeouts(s, 0.5);
    }
    if (sim_chance(s, 20000)) { /* it reports an end although it has no child */
        exec_release(s, h, x);
    } else if (exec_hold(s, h, x, 0) && x->until > 0) { /* the host may have gone down since */
        x->phase = SIM_EXEC_RUNS;
    }
    return sim_range(s, 1000, sim_timeouts(s, 0.4));
}

static sim_us runs(struct sim *s, struct sim_host *h, struct sim_exec *x)
{
    uint64_t dice = sim_range(s, 0, 100);

    if (dice < 2) {
        sim_trace(s, h, "loses holder %llu without a word", (ull)x->client);
        exec_lose(h, x);
        return sim_range(s, 1000, sim_timeouts(s, 1));
    }
    bool ends = dice < 6; /* the child ends by itself */
    if (!ends && answers(s, h) && exec_hold(s, h, x, 0)) {
        return sim_range(s, 1000, sim_timeouts(s, 0.2));
    }
    if (x->phase != SIM_EXEC_RUNS) { /* the host went down in that turn */
        return sim_range(s, 1000, sim_timeouts(s, 1));
    }
    x->phase = SIM_EXEC_STOPS;
    return ends ? 1 : time_to_stop(s, x);
}

static sim_us stops(struct sim *s, struct sim_host *h, struct sim_exec *x)
{
    if (!answers(s, h)) {
        return h->paused_until - s->now + 1; /* the host reads the report after its pause */
    }
    exec_release(s, h, x);
    return sim_range(s, 1000, sim_timeouts(s, 1));
}

void exec_act(struct sim *s, struct sim_host *h, uint64_t number)
{
    struct sim_exec *x = &h->execs[number];
    sim_us wait = x->phase == SIM_EXEC_ASKS   ? asks(s, h, x)
                  : x->phase == SIM_EXEC_RUNS ? runs(s, h, x)
                                              : stops(s, h, x);

    sim_push(s, SIM_EV_EXEC, s->now + wait, (uint8_t)(h->id - 1))->number = number;
}

void execs_setup(struct sim *s)
{
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        for (uint64_t k = 0; k < PROGRAMS; k++) {
            connect_anew(&s->hosts[i], &s->hosts[i].execs[k]);
            sim_us at = sim_timeouts(s, 2) + sim_range(s, 0, sim_timeouts(s, 1));
            sim_push(s, SIM_EV_EXEC, at, (uint8_t)i)->number = k;
        }
    }
}
