/* Invariant 36. Some hosts have applications: `raftctl exec` in a unit that restarts it, or sidecars
 * that announce themselves. They come late, are stopped, fail at each start and are repaired. */
#include "contestants.h"
#include "hints.h"
#include "sim.h"

typedef unsigned long long ull;

enum { RESTART_US = 1000000, QUIET_US = 7000000, LONGEST_PAUSE_US = 70000000 };

static bool answers(const struct sim *s, const struct sim_host *h)
{
    return host_is_up(h) && h->paused_until <= s->now;
}

static sim_us within(struct sim *s, double timeouts)
{
    return 1000 + sim_dice(s, sim_timeouts(s, timeouts));
}

void applications_setup(struct sim *s)
{
    const uint64_t kinds = sim_dice(s, 3); /* execs, sidecars, or both */
    const uint32_t each = 1 + (sim_dice(s, 4) == 0);

    for (uint32_t i = 0; i < s->knobs.hosts * each; i++) {
        struct sim_host *h = &s->hosts[i / each];
        struct sim_application *a = &h->applications[i % each];

        if (sim_dice(s, 3) == 0) {
            continue;
        }
        a->is_installed = true;
        a->condition = sim_dice(s, 3) ? SIM_SOUND : SIM_OFF;
        a->app.is_exec = kinds == 2 ? sim_dice(s, 2) : kinds == 0;
        a->app.rank = a->app.is_exec ? sim_dice(s, 4) % APPLICATION_RANKS : APPLICATION_OTHER;
        a->app.grace_ms = a->app.is_exec ? (uint32_t)sim_dice(s, 3) * s->knobs.timeout_ms : 0;
        sim_push(s, SIM_EV_EXEC, s->now + within(s, 10), (uint8_t)(h->id - 1))->number = i % each;
    }
}

/* ---- One application. Each of these returns the time until it acts again ---- */

struct copy_of {
    struct sim *s;
    struct sim_host *h;
    struct sim_application *a;
    struct sim_exec *x;
};

static sim_us end(struct copy_of c, enum application_end how)
{
    sim_trace(c.s, c.h, "loses an application: %s",
              (const char *[]){"finished", "stopped", "failed"}[how]);
    c.a->has_finished |= how == APPLICATION_FINISHED;
    c.a->stops_at = 0;
    node_application_end(c.h->node, &c.a->app, how);
    if (c.x->phase == SIM_EXEC_ASKS) {
        host_begin(c.s, c.h);
        host_end(c.s, c.h);
    } else if (how == APPLICATION_FAILED && sim_dice(c.s, 4) == 0) { /* raftctl was killed */
        exec_lose(c.h, c.x);
        host_begin(c.s, c.h);
        host_end(c.s, c.h);
    } else {
        exec_release(c.s, c.h, c.x);
    }
    return RESTART_US;
}

static sim_us waits(struct copy_of c)
{
    if (c.a->condition == SIM_OFF || (c.a->condition == SIM_BROKEN && !c.a->app.is_exec)) {
        return end(c, APPLICATION_STOPPED);
    }
    if (!c.a->app.is_exec) {
        claims_ask(c.s, c.h);
    } else if (c.h->view.state == RAFT_LEADER && !node_stop_of_holders(c.h->node).is_asked &&
               exec_hold(c.s, c.h, c.x, c.a->app.grace_ms) && c.x->until) {
        c.x->phase = SIM_EXEC_RUNS;
    }
    return within(c.s, 0.2);
}

static sim_us runs(struct copy_of c)
{
    struct sim *s = c.s;

    if (c.a->condition == SIM_BROKEN || c.x->until <= s->now) {
        return end(c, APPLICATION_FAILED);
    }
    if (c.a->stops_at && s->now >= c.a->stops_at) {
        return end(c, APPLICATION_STOPPED);
    }
    if (!s->applications.stand_still && sim_dice(s, 300) == 0) {
        return end(c, APPLICATION_FINISHED);
    }
    if (!c.a->stops_at && (c.a->condition == SIM_OFF || node_stop_of_holders(c.h->node).is_asked)) {
        c.a->stops_at = s->now + 1 + sim_dice(s, 1 + 1000 * (uint64_t)c.a->app.grace_ms);
    }
    const bool holds = exec_hold(s, c.h, c.x, c.a->app.grace_ms);
    return holds || !c.a->app.is_present ? within(s, 0.1) : end(c, APPLICATION_FAILED);
}

static sim_us connect(struct copy_of c)
{
    if (c.a->condition != SIM_OFF) {
        sim_trace(c.s, c.h, "gets an application of rank %u", c.a->app.rank);
        c.x->client = ++c.h->clients;
        c.a->stops_at = 0;
        host_begin(c.s, c.h);
        node_application_begin(c.h->node, &c.a->app);
        host_end(c.s, c.h);
    }
    return within(c.s, 0.2);
}

void application_act(struct sim *s, struct sim_host *h, uint64_t number)
{
    const struct copy_of c = {s, h, &h->applications[number], &h->execs[number]};

    if (!s->applications.stand_still && !s->recovering && sim_dice(s, 80) == 0) {
        c.a->condition = sim_dice(s, 4) % SIM_CONDITIONS;
    }
    const sim_us wait = !answers(s, h)                ? within(s, 0.5)
                        : !c.a->app.is_present        ? connect(c)
                        : c.x->phase == SIM_EXEC_ASKS ? waits(c)
                                                      : runs(c);
    sim_push(s, SIM_EV_EXEC, s->now + wait, (uint8_t)(h->id - 1))->number = number;
}

void applications_host_down(struct sim_host *h)
{
    for (uint32_t i = 0; i < SIM_EXECS; i++) {
        h->applications[i].app.is_present = false;
    }
}

/* ---- The invariant ---- */

static bool has_sound_one(const struct sim_host *h, bool counts_timed)
{
    for (const struct sim_application *a = h->applications; a < h->applications + SIM_EXECS; a++) {
        if (a->is_installed && a->condition == SIM_SOUND &&
            (counts_timed || a->app.rank != APPLICATION_TIMED)) {
            return true;
        }
    }
    return false;
}

static bool are_linked(const struct sim *s, const struct sim_host *a, const struct sim_host *b)
{
    return a == b || (!network_is_blocked(s, a->id - 1, b->id - 1) &&
                      !network_is_blocked(s, b->id - 1, a->id - 1));
}

static bool votes(const struct sim *s, const struct sim_host *h)
{
    return host_is_up(h) && members_has(members_now(s), h) && h->stall_until <= s->now &&
           members_now(s)->of[h->id - 1].role == RAFT_VOTER;
}

/* Could the application run on this voter, and could the leader hand over to it? */
static bool could_run(const struct sim *s, const struct sim_host *leader, const struct sim_host *h)
{
    uint32_t reached = 0;

    for (const struct sim_host *other = s->hosts; other < s->hosts + s->knobs.hosts; other++) {
        reached += votes(s, other) && are_linked(s, h, other) && are_linked(s, leader, other);
    }
    return has_sound_one(h, false) && votes(s, h) && are_linked(s, leader, h) && !h->is_drained &&
           (!h->low || leader->low) && reached > members_now(s)->voters / 2;
}

/* May an operator have named it, or may a job have finished there? Then it stays. */
static bool may_stay(const struct sim *s, const struct sim_host *leader)
{
    bool is_named = false;

    for (const struct sim_change *c = s->changes; c < s->changes + s->changes_count; c++) {
        is_named |= c->want.kind == PEER_CHANGE_TRANSFER && c->want.id == leader->id &&
                    c->over_at >= s->applications.led_since -
                                      mono_earlier(s->applications.led_since, sim_timeouts(s, 10));
    }
    return is_named || leader->applications[0].has_finished || leader->applications[1].has_finished;
}

/* Returns a voter on which the application should run instead; NULL: there is none. */
static const struct sim_host *better_host(const struct sim *s, const struct sim_host *leader)
{
    for (const struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        if (!has_sound_one(leader, true) && could_run(s, leader, h)) {
            return h;
        }
    }
    return NULL;
}

static bool is_settled(struct sim *s)
{
    const struct sim_host *leader = hints_leader_after(s, 0);

    return leader && s->now >= s->applications.led_since + QUIET_US + sim_timeouts(s, 4) &&
           s->now >= s->applications.still_since + QUIET_US &&
           (!better_host(s, leader) || may_stay(s, leader));
}

void applications_note_leader(struct sim *s, const struct raft_view *v)
{
    if (v->state == RAFT_LEADER && v->term > s->applications.term) {
        s->applications.term = v->term;
        s->applications.led_since = s->now;
    }
}

static void check_view(struct sim *s, const struct sim_host *leader)
{
    const enum application_state state = node_application_state(leader->node);
    const struct sim_application *own = leader->applications;
    const bool has_one = own[0].app.is_present || own[1].app.is_present;
    const bool has_finished = own[0].has_finished || own[1].has_finished;

    if (state == APPLICATION_RUNS
            ? !has_one
            : state && !application_is_down(state) && state != APPLICATION_MOVING &&
                  better_host(s, leader) && !has_finished) {
        sim_breaks(s, leader, 36, "says of the application: %s", application_state_text(state));
    }
}

void applications_check(struct sim *s)
{
    if (!s->has_applications || s->knobs.slow) { /* a slow cluster may have no claims */
        return;
    }
    sim_trace(s, NULL, "the applications stand still");
    s->applications.stand_still = true;
    s->applications.still_since = s->now;
    const bool settles =
        sim_run_until(s, s->now + 2 * (sim_us)(s->knobs.hosts + 2) * LONGEST_PAUSE_US, is_settled);
    const struct sim_host *leader = hints_leader_after(s, 0);

    if (!settles && leader && better_host(s, leader) && !may_stay(s, leader)) {
        sim_breaks(s, leader, 36,
                   "leads term %llu without the application, which node %u could run",
                   (ull)leader->view.term, better_host(s, leader)->id);
    }
    if (!settles) {
        sim_breaks(s, NULL, 36, "the leadership does not come to rest, in term %llu",
                   (ull)s->applications.term);
    }
    check_view(s, leader);
}
