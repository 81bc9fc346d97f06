/* Three hosts share a lock and a provider, with seeded faults: the API fails, hangs, and carries
 * out requests late; tokens are bad; hosts freeze and restart; a person moves the address or pauses
 * the lock. The rules are checked against what the hosts were told. When the faults end, the
 * address has to reach a holder. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "../../../lib/chance.h"
#include "../../../lib/scale.h"
#include "supervisor/rules/attach.h"

enum { HOSTS = 3, NOBODY = HOSTS, TICK_MS = 100, TTL_MS = 3000, LATE_MS = 15000 };
enum { FAULTS_MS = 400000, CALM_MS = 120000, SETTLED_MS = 30000, REQUESTS = 64 };

struct host {
    struct attach attach;
    mono_ms claim_until, frozen_until, out_until, refused_until;
    mono_ms call_ends_at;
    enum attach_answer answer;
    bool is_in_line;
    bool was_heard, was_here; /* the last call of `where`, and the last answer */
    mono_ms asked_at, away_since;
};

struct world {
    struct prng prng;
    uint32_t seed;
    mono_ms now, down_until, paused_until;
    struct attach_rules rules;
    struct host hosts[HOSTS];
    uint32_t holder, routed;
    bool is_starting; /* the holder */
    struct {
        uint32_t host;
        mono_ms at; /* 0: none */
    } requests[REQUESTS];
};

#define CHECK(w, condition)                                                                        \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            fail_msg("seed %u at %u ms: %s", (w)->seed, (unsigned)(w)->now, #condition);           \
        }                                                                                          \
    } while (0)

static uint32_t below(struct world *w, uint64_t limit)
{
    return (uint32_t)prng_range(&w->prng, 0, limit);
}

static bool fault(struct world *w, uint32_t per_million)
{
    return w->now < FAULTS_MS && prng_chance(&w->prng, per_million);
}

static void maybe_begin(struct world *w, mono_ms *until, uint32_t per_million)
{
    if (fault(w, per_million)) {
        *until = mono_earlier(w->now + below(w, 40000), FAULTS_MS);
    }
}

static void call_provider(struct world *w, struct host *h, enum attach_script_call call)
{
    const bool hangs = fault(w, 30000);
    const bool works = w->now >= w->down_until && w->now >= h->refused_until;
    const uint32_t self = (uint32_t)(h - w->hosts), slot = below(w, REQUESTS);

    h->call_ends_at = w->now + (hangs ? attach_call_timeout_ms(&h->attach) : below(w, 500));
    h->answer = !works || hangs     ? ATTACH_NO_ANSWER
                : w->routed == self ? ATTACH_HERE
                                    : ATTACH_ELSEWHERE;
    if (call == ATTACH_WHERE) {
        h->asked_at = w->now;
        return;
    }
    CHECK(w, w->holder == self && w->now < h->claim_until); /* A6 */
    if (works) {
        w->requests[slot].host = self;
        w->requests[slot].at = w->now + below(w, fault(w, 300000) ? LATE_MS : 1500);
    }
}

static void end_call(struct world *w, struct host *h)
{
    if (h->attach.running_call == ATTACH_WHERE) {
        h->away_since = h->was_here ? w->now : h->away_since;
        h->was_heard = h->answer != ATTACH_NO_ANSWER;
        h->was_here = h->was_heard ? h->answer == ATTACH_HERE : h->was_here;
    }
    attach_record_answer(&h->attach, h->answer, w->now);
}

static void leave(struct world *w, struct host *h)
{
    if (h->attach.holds_lock) {
        attach_on_lock_released(&h->attach, w->now);
    }
    w->holder = h == &w->hosts[w->holder] ? NOBODY : w->holder;
    h->claim_until = 0;
    h->is_in_line = false;
    h->out_until = w->now + 1000;
    h->asked_at = w->now;
}

static void judge_holder(struct world *w, struct host *h, enum attach_status verdict)
{
    const bool is_late = w->now >= h->away_since + w->rules.timeout_ms;

    CHECK(w, (verdict == ATTACH_ARRIVED) == h->was_here);              /* A2, A3 */
    CHECK(w, (verdict == ATTACH_FAILED) == (!h->was_here && is_late)); /* A5 */
    if (h == &w->hosts[w->holder]) {
        w->is_starting = verdict != ATTACH_ARRIVED;
    }
    /* After a freeze, the resource may have a turn before the supervisor stops it. */
    if (verdict == ATTACH_FAILED || w->now >= h->claim_until) {
        leave(w, h);
    }
}

static void run_host(struct world *w, struct host *h)
{
    const bool holds = h->attach.holds_lock, is_paused = w->now < w->paused_until;
    const bool is_served = !holds && w->holder != NOBODY && !w->is_starting;

    if (holds && w->now < h->claim_until) {
        h->claim_until = w->now + TTL_MS;
    }
    if (h->attach.running_call && w->now >= h->call_ends_at) {
        end_call(w, h);
    }
    h->away_since = is_paused || h->attach.facts.is_paused ? w->now : h->away_since;
    h->was_here &= !is_served; /* A7 */
    const struct attach_facts facts = {h->claim_until, is_paused, is_served, 0, 0};
    const enum attach_script_call call = attach_pick_next_call(&h->attach, &facts, w->now);
    if (call) {
        call_provider(w, h, call);
    }
    const enum attach_status verdict = attach_evaluate(&h->attach, w->now);
    CHECK(w, attach_next_step_at(&h->attach) > w->now || verdict == ATTACH_FAILED);
    if (holds) {
        judge_holder(w, h, verdict);
    } else {
        CHECK(w, (verdict == ATTACH_FIT) == (h->was_heard || h->was_here)); /* A1, A2 */
        h->is_in_line = verdict == ATTACH_FIT && w->now >= h->out_until;
    }
}

static void strike_host(struct world *w, struct host *h)
{
    maybe_begin(w, &h->refused_until, 700);
    maybe_begin(w, &h->frozen_until, 500);
    if (fault(w, 1000)) { /* a restart, with the stored answer */
        leave(w, h);
        attach_init(&h->attach, &w->rules, h->attach.is_routed_here);
        h->was_heard = false;
    } else if (h->attach.holds_lock && fault(w, 3000)) {
        leave(w, h);
    }
}

static void grant(struct world *w)
{
    const uint32_t next = below(w, HOSTS);
    struct host *h = &w->hosts[next];

    if (w->holder != NOBODY && w->now >= w->hosts[w->holder].claim_until) {
        w->holder = NOBODY;
    }
    if (w->holder == NOBODY && h->is_in_line && w->now >= h->frozen_until) {
        w->holder = next;
        w->is_starting = true;
        h->is_in_line = false;
        h->claim_until = w->now + TTL_MS;
        h->away_since = w->now;
        attach_on_lock_acquired(&h->attach, w->now);
    }
}

static void tick(struct world *w)
{
    maybe_begin(w, &w->down_until, 1000);
    maybe_begin(w, &w->paused_until, 500);
    w->routed = fault(w, 1000) ? below(w, HOSTS + 1) : w->routed;
    for (uint32_t i = 0; i < REQUESTS; i++) {
        if (w->requests[i].at && w->now >= w->requests[i].at) {
            w->routed = w->requests[i].host;
            w->requests[i].at = 0;
        }
    }
    grant(w);
    for (struct host *h = w->hosts; h < w->hosts + HOSTS; h++) {
        strike_host(w, h);
        if (w->now >= h->frozen_until) {
            run_host(w, h);
        }
    }
}

static void the_address_follows_the_lock(void **state)
{
    static struct world w;

    (void)state;
    for (uint32_t seed = 1; seed <= scaled(1000); seed++) {
        w = (struct world){.seed = seed, .holder = NOBODY, .routed = NOBODY};
        prng_seed(&w.prng, seed);
        w.rules = (struct attach_rules){1000 + below(&w, 30000), 9000 + below(&w, 51000)};
        for (uint32_t i = 0; i < HOSTS; i++) {
            attach_init(&w.hosts[i].attach, &w.rules, false);
        }
        for (w.now = TICK_MS; w.now < FAULTS_MS + CALM_MS + SETTLED_MS; w.now += TICK_MS) {
            tick(&w);
            CHECK(&w, w.now < FAULTS_MS + CALM_MS ||
                          (w.holder != NOBODY && w.routed == w.holder && !w.is_starting)); /* A4 */
        }
        for (const struct host *h = w.hosts; h < w.hosts + HOSTS; h++) {
            CHECK(&w, h->was_heard && w.now <= h->asked_at + w.rules.interval_ms + 1000); /* A1 */
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_address_follows_the_lock)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
