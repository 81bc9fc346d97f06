/* An operator who pauses and resumes the lock of the copies. No resource starts on another member
 * after an answered pause. copies_have_begun() shows that the lock gets a holder again. */
#include <stdlib.h>

#include "copies.h"
#include "core/native/native.h"
#include "core/state/pauses.h"

static void on_end(void *pauser, const void *json, const struct call_error *error)
{
    struct pauser *p = pauser;

    p->call = NULL;
    sim_trace(p->sim, NULL, "%s: %s", p->resumes ? "resume" : "pause",
              error ? error->why : "answered");
    if (p->resumes) {
        p->may_end = error || !json;
    } else if (json && !p->may_end && tenants_field(json, "\"settled\":true")) {
        const char *member = tenants_field(json, "\"paused\":{\"member\":");

        p->member = (raft_id)strtoul(member, NULL, 10);
        p->is_settled = true;
        sim_trace(p->sim, NULL, "the lock is paused on member %u", p->member);
    }
}

static void on_cut(void *pauser, const struct call_error *why)
{
    on_end(pauser, NULL, why);
}

static bool fits(void *pauser, size_t answer_size)
{
    (void)pauser;
    (void)answer_size;
    return true;
}

static void ask(struct copy *c, bool resumes, bool stops)
{
    static const struct call_transport sink = {
        .end_call = on_end, .abort_call = on_cut, .has_space_for_answer = fits};
    struct pauser *p = &c->sim->outage->copies->pauser;
    struct sim_host *h = c->host;

    if (p->call || !host_is_up(h)) {
        return;
    }
    struct admin_request r = {.key = blob_copy("s", 1), .force = stops};
    *p = (struct pauser){.sim = c->sim,
                         .resumes = resumes,
                         .stops = stops,
                         .may_end = p->may_end,
                         .is_settled = p->is_settled && !resumes &&
                                       p->recoveries == c->sim->outage->recoveries,
                         .member = p->member,
                         .recoveries = c->sim->outage->recoveries};
    host_begin(c->sim, h);
    calls_begin_turn(h->calls, host_clock(c->sim, h));
    p->call = native_call_new(h->calls->frontends,
                              &native_methods[resumes ? NATIVE_RESUME : NATIVE_PAUSE], &r,
                              &(struct native_options){0}, &sink, p);
    calls_start_call(p->call);
    host_end(c->sim, h);
}

static bool knows_pause(const struct copy *c)
{
    return host_is_up(c->host) &&
           pauses_find(node_state(c->host->node), cursor_over("s", 1)).revision;
}

void copy_pause(struct copy *c)
{
    ask(c, c->sim->outage->copies->pauser.is_settled ? sim_dice(c->sim, 2) : !sim_dice(c->sim, 4),
        !sim_dice(c->sim, 4));
}

/* A resume with `force` is only the first step of raftctl resume: it leaves the lock paused. */
void copy_tend_pause(struct copy *c)
{
    const struct pauser *p = &c->sim->outage->copies->pauser;

    if (knows_pause(c) && (c->sim->recovering || !(p->is_settled || p->resumes || p->may_end))) {
        ask(c, c->sim->recovering, p->stops && !p->resumes);
    }
}

/* A recovery may lose the record. */
void copy_check_pause(const struct copy *c)
{
    const struct pauser *p = &c->sim->outage->copies->pauser;

    if (c->kind != &claim_of_lock || !p->is_settled || p->recoveries != c->won_in ||
        p->recoveries != c->sim->outage->recoveries) {
        return;
    }
    if (c->host->id != p->member) {
        sim_breaks(c->sim, c->host, 32, "a resource starts during a pause on member %u", p->member);
    } else if (!c->supervisor.tenure.is_paused) {
        sim_breaks(c->sim, c->host, 32, "a resource starts, and does not know of the pause");
    }
}
