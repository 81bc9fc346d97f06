/* One simulation: the loop of events, and the end. */
#include "sim.h"
#include "comeback.h"
#include "contestants.h"
#include "copies.h"
#include "hints.h"
#include "operator.h"
#include "outage.h"
#include "planned.h"
#include "recovery.h"
#include "setup.h"
#include "stuck.h"
#include "swaps.h"
#include "truth.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../lib/chance.h"
#include "base/crc.h"
#include "base/minmax.h"

static const struct sim *current; /* for the line a failed assertion prints */

void sim_where(char *text, unsigned text_size)
{
    if (current) {
        (void)snprintf(text, text_size,
                       "(seed %llu at %.3f s; repeat: sim --seed %llu --verbose%s)",
                       (unsigned long long)current->seed, (double)current->now / 1e6,
                       (unsigned long long)current->seed, current->mode);
    }
}

__attribute__((format(printf, 4, 0))) static void
print_line(FILE *f, const struct sim *s, const struct sim_host *h, const char *format, va_list args)
{
    char text[1024];

    (void)vsnprintf(text, sizeof text, format, args);
    if (h) {
        (void)fprintf(f, "%10.3f ms  node %u %s\n", (double)s->now / 1e3, h->id, text);
    } else {
        (void)fprintf(f, "%10.3f ms  %s\n", (double)s->now / 1e3, text);
    }
}

void sim_violation(struct sim *s, const struct sim_host *h, const char *format, ...)
{
    va_list args;

    (void)fflush(stdout);
    (void)fprintf(stderr, "VIOLATION seed %llu (repeat: sim --seed %llu --verbose%s)\n",
                  (unsigned long long)s->seed, (unsigned long long)s->seed, s->mode);
    va_start(args, format);
    print_line(stderr, s, h, format, args);
    va_end(args);
    _Exit(1);
}

void sim_breaks(struct sim *s, const struct sim_host *h, unsigned invariant, const char *format,
                ...)
{
    char text[512];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    sim_violation(s, h, "invariant %u: %s (%s)", invariant, text, sim_invariants[invariant]);
}

void sim_trace(struct sim *s, const struct sim_host *h, const char *format, ...)
{
    va_list args;

    if (!s->verbose) {
        return;
    }
    va_start(args, format);
    print_line(stdout, s, h, format, args);
    va_end(args);
}

struct sim_event *sim_push(struct sim *s, enum sim_event_type type, sim_us at, uint8_t host)
{
    struct sim_event e = {.at = at, .type = type, .host = host};

    return heap_push(&s->heap, &e);
}

bool sim_chance(struct sim *s, uint32_t per_million)
{
    return prng_chance(&s->prng, per_million);
}

uint64_t sim_range(struct sim *s, uint64_t low, uint64_t high)
{
    return low >= high ? low : prng_range(&s->prng, low, high);
}

uint64_t sim_dice(struct sim *s, uint64_t sides)
{
    return prng_range(&s->level_2_prng, 0, sides);
}

sim_us sim_timeouts(const struct sim *s, double n)
{
    return (sim_us)(n * (double)s->knobs.timeout_ms * 1000.0);
}

sim_us sim_slowness(const struct sim *s)
{
    return s->knobs.slow ? s->knobs.disk_max + s->knobs.delay_max : 0;
}

/* ---- Events ---- */

static void look_after(struct sim *s)
{
    network_links(s);
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        struct sim_host *h = &s->hosts[i];

        if (host_is_up(h) && h->paused_until <= s->now && h->bootstraps) {
            (void)client_bootstrap(s, h);
        }
        bool member = members_now(s) && members_has(members_now(s), h);
        if (s->recovering && host_is_up(h) && member && !h->recovered && !h->probing) {
            client_probe(s, h);
        }
    }
    if (s->is_restless && sim_dice(s, s->recovering ? 2 : 8) == 0) { /* every T/2 or 2 T */
        operator_hand_over(s);
    }
    if (s->recovering && s->knobs.churn) {
        operator_recover(s);
    }
    sim_push(s, SIM_EV_LINKS, s->now + sim_timeouts(s, 0.25), 0);
}

/* Events of a host wait while it is paused. They are dropped if it has restarted since. */
static void host_dispatch(struct sim *s, struct sim_event *e)
{
    struct sim_host *h = &s->hosts[e->host];

    if (!host_is_up(h) || (e->life != 0 && e->life != h->life) ||
        (e->store && e->store != h->store)) {
        sim_event_done(e);
        return;
    }
    if (h->paused_until > s->now && e->type != SIM_EV_WRITTEN) {
        if (e->type == SIM_EV_WAKE) {
            h->wake_at = e->at == h->wake_at ? h->paused_until : h->wake_at;
        }
        e->at = h->paused_until;
        heap_push(&s->heap, e);
        return;
    }
    if (e->type == SIM_EV_HELLO) {
        network_hello_arrives(s, e);
    } else {
        host_event(s, e);
    }
    sim_event_done(e);
}

static void sidecar(struct sim *s)
{
    struct sim_host *h = &s->hosts[sim_range(s, 0, s->knobs.hosts)];

    if (host_is_up(h) && h->paused_until <= s->now && sim_chance(s, s->knobs.sidecars)) {
        claims_ask(s, h);
    }
    sim_push(s, SIM_EV_SIDECAR, s->now + sim_range(s, 100, s->knobs.sidecar_every * 2), 0);
}

static void dispatch_churn(struct sim *s, struct sim_event *e)
{
    if (e->type == SIM_EV_SIDECAR) {
        sidecar(s);
    } else if (e->type == SIM_EV_EXEC) {
        (s->has_applications ? application_act : exec_act)(s, &s->hosts[e->host], e->number);
    } else if (s->recovering) {
        return;
    } else if (e->type == SIM_EV_AIM) {
        nemesis_aim(s, &s->hosts[e->host]);
    } else {
        (s->has_swaps && sim_chance(s, 700000) ? swaps_act : operator_act)(s);
        if (sim_chance(s, 150000)) {
            operator_act(s);
        }
        sim_push(s, SIM_EV_OPERATOR, s->now + sim_range(s, 1000, s->knobs.operator_every * 2), 0);
    }
}

static void dispatch_client(struct sim *s, const struct sim_event *e)
{
    if (e->type == SIM_EV_CLIENT) {
        client_act(s, e->number);
    } else if (e->type == SIM_EV_CANCEL) {
        client_cancel(s, e->number);
    } else if (e->type == SIM_EV_OWNER) {
        owner_act(s, e->number);
    } else if (e->type == SIM_EV_CONTESTANT) {
        contestant_act(s, e->number);
    } else {
        watcher_act(s, e->number);
    }
}

static void dispatch(struct sim *s, struct sim_event *e)
{
    switch (e->type) {
    case SIM_EV_RESTART:
        if (!host_is_up(&s->hosts[e->host])) {
            host_start(s, &s->hosts[e->host]);
            if (sim_chance(s, 500000)) {
                network_links(s); /* connect at once, without a back-off */
            }
        }
        return;
    case SIM_EV_CLIENT:
    case SIM_EV_CANCEL:
    case SIM_EV_OWNER:
    case SIM_EV_WATCHER:
    case SIM_EV_CONTESTANT:
        dispatch_client(s, e);
        return;
    case SIM_EV_LINKS:
        look_after(s);
        return;
    case SIM_EV_NEMESIS:
        if (!s->recovering) {
            nemesis_act(s);
            sim_push(s, SIM_EV_NEMESIS, s->now + sim_range(s, 1000, s->knobs.nemesis_every * 2), 0);
        }
        return;
    case SIM_EV_STRIKE:
        if (!s->recovering && host_is_up(&s->hosts[e->host])) {
            nemesis_strike(s, &s->hosts[e->host]);
        }
        return;
    case SIM_EV_HEAL:
        network_heal(s);
        return;
    case SIM_EV_CALM:
        s->burst = false;
        return;
    case SIM_EV_OPERATOR:
    case SIM_EV_SIDECAR:
    case SIM_EV_EXEC:
    case SIM_EV_AIM:
        dispatch_churn(s, e);
        return;
    case SIM_EV_SCAN:
        placement_scan(s, &s->hosts[e->host]);
        return;
    case SIM_EV_COPY:
        copy_act(s, e->number);
        return;
    case SIM_EV_WAKE:
    case SIM_EV_MESSAGE:
    case SIM_EV_HELLO:
    case SIM_EV_LINK_DOWN:
    case SIM_EV_REFUSAL:
    case SIM_EV_FAILED:
    case SIM_EV_GONE:
    case SIM_EV_WRITTEN:
    case SIM_EV_PERSISTED:
    case SIM_EV_CHECKPOINTED:
    case SIM_EV_STALL:
    default:
        host_dispatch(s, e);
        return;
    }
}

static bool has_recovered(struct sim *s)
{
    return recovery_is_done(s, false);
}

static bool has_had_a_lease(struct sim *s)
{
    return s->leases_count > 0;
}

bool sim_run_until(struct sim *s, sim_us until, bool (*goal)(struct sim *s))
{
    struct sim_event e;
    sim_us next_look = s->now;

    while (heap_pop(&s->heap, &e)) {
        if (e.at > until) {
            heap_push(&s->heap, &e);
            s->now = until;
            return false;
        }
        s->now = mono_later(e.at, s->now);
        s->stats.events++;
        if (!s->outage || !outage_takes(s, &e)) {
            dispatch(s, &e);
        }
        if (goal && s->now >= next_look) {
            if (goal(s)) {
                return true;
            }
            next_look = s->now + sim_timeouts(s, 0.1);
        }
    }
    return false;
}

static void finish(struct sim *s)
{
    struct sim_event e;

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        if (s->hosts[i].node) {
            engine_stop(s, &s->hosts[i]);
            node_free(s->hosts[i].node);
        }
        disks_done(&s->hosts[i]);
        execs_host_down(&s->hosts[i]);
        mem_free(s->hosts[i].late_reply);
    }
    while (heap_pop(&s->heap, &e)) {
        sim_event_done(&e);
    }
    for (uint64_t i = 0; i < s->slots_count; i++) {
        mem_free(s->slots[i].seen);
    }
    mem_free(s->slots);
    mem_free(s->heap.events);
    mem_free(s->ops);
    mem_free(s->contest);
    model_done(s);
}

/* Adds up the counts of two runs, and keeps the longer of their times. */
void sim_add_stats(struct sim_stats *to, const struct sim_stats *from)
{
    const size_t counts = offsetof(struct sim_stats, unnamed_ms_max) / sizeof(uint64_t);

    for (size_t i = 0; i < counts; i++) {
        ((uint64_t *)to)[i] += ((const uint64_t *)from)[i];
    }
    to->unnamed_ms_max = max_u64(to->unnamed_ms_max, from->unnamed_ms_max);
    to->false_alarm_ms_max = max_u64(to->false_alarm_ms_max, from->false_alarm_ms_max);
}

/* Has a host become a member that is not among those `seen`? Adds it. */
static bool finds_newcomer(const struct sim *s, uint32_t *seen)
{
    const struct sim_members *now = members_now(s);
    const uint32_t before = *seen;

    for (uint32_t i = 0; now && i < s->knobs.hosts; i++) {
        *seen |= (uint32_t)members_has(now, &s->hosts[i]) << i;
    }
    return *seen != before;
}

/* A long log that is sent in small pieces to one new member after the other needs time. That is no
 * violation as long as there is progress. A newcomer is progress, although it lacks all entries. */
static void finish_while_it_progresses(struct sim *s)
{
    enum { ENTRIES = 50 }; /* within 10 election timeouts, at least */
    uint64_t before = UINT64_MAX;
    uint32_t seen = 0;

    while (finds_newcomer(s, &seen) || recovery_left(s) + ENTRIES <= before) {
        before = recovery_left(s);
        if (sim_run_until(s, s->now + sim_timeouts(s, 10) + 10 * sim_slowness(s), has_recovered)) {
            return;
        }
    }
    (void)recovery_is_done(s, true);
}

static void recover(struct sim *s, sim_us grace)
{
    bool done = sim_run_until(s, s->now + grace, has_recovered);

    if (!done && recovery_moves_back(s)) {
        done = sim_run_until(s, s->now + grace, has_recovered);
    }
    if (!done) {
        finish_while_it_progresses(s);
    }
}

/* If faults have prevented each lease so far, one has to be granted now. */
static void get_a_lease(struct sim *s, sim_us grace)
{
    s->needs_lease = true;
    if (!sim_run_until(s, s->now + grace, has_had_a_lease)) {
        sim_violation(s, NULL, "no recovery: no lease is granted");
    }
}

static bool leases_and_contests_have_ended(struct sim *s)
{
    return grants_have_ended(s) && !contestants_wait(s);
}

/* expiry.c checks when each revocation is proposed. Here they have to be committed, too. An earlier
 * or restarted raftd counts the TTL again when it leads, and SIM_TERMS_MAX limits how often. Mere
 * hand-overs excuse nothing. A waiting call renews its own lease, so the leases of a line end one
 * after the other. */
static void outlast_leases(struct sim *s, sim_us grace)
{
    sim_us ttl = 2 * owners_ttl_max_s(s) * 1000000; /* by the slowest clock */
    uint64_t wins = s->stats.wins;
    uint64_t elections = s->stats.elections;

    while (!sim_run_until(s, s->now + ttl + grace, leases_and_contests_have_ended)) {
        bool is_stuck =
            (s->is_restless || elections == s->stats.elections) && wins == s->stats.wins;

        if (is_stuck && grants_have_ended(s)) {
            sim_breaks(s, NULL, 26, "a candidate gets no answer after the faults");
        }
        if (is_stuck) {
            sim_breaks(s, NULL, 21, "a lease does not end after the faults");
        }
        elections = s->stats.elections;
        wins = s->stats.wins;
    }
}

static struct sim *begin(uint64_t seed, uint64_t kind, const struct sim_options *options)
{
    struct sim *s = mem_zalloc(sizeof *s);

    s->seed = seed;
    s->mode = options->only_planned    ? " --planned"
              : options->only_rollouts ? " --rollouts"
              : options->only_truth    ? " --truth"
              : options->only_swaps    ? " --swaps"
              : options->is_dense      ? " --dense"
                                       : "";
    s->verbose = options->verbose;
    s->is_dense = options->is_dense;
    prng_seed(&s->level_2_prng, seed ^ kind << 40);
    prng_seed(&s->prng, seed);
    s->config.has_no_tls = hash64_mix(seed, kind) >> 32 & 1;
    current = s;
    return s;
}

static void end(struct sim *s, struct sim_stats *total)
{
    sim_add_stats(total, &s->stats);
    finish(s);
    if (s->outage) {
        vdisk_done(&s->outage->backup.disk);
        states_done(&s->outage->backup.rows);
        mem_free(s->outage->subscriber.revisions);
        mem_free(s->outage->copies);
        mem_free(s->outage);
    }
    current = NULL;
    mem_free(s);
}

static void run_story(uint64_t seed, void (*prepare)(struct sim *s), void (*run)(struct sim *s),
                      const struct sim_options *options, struct sim_stats *total)
{
    struct sim *s = begin(seed, 0x4177, options);

    setup_usual_limits(&s->config);
    prepare(s);
    setup_hosts(s);
    run(s);
    end(s, total);
}

static void run_comeback(uint64_t seed, const struct sim_options *options, struct sim_stats *total)
{
    struct sim *s = begin(seed, 0xbac4, options);

    setup_knobs(s);
    comeback_setup(s);
    setup_hosts(s);
    comeback_run(s);
    end(s, total);
}

static void run_outage(uint64_t seed, bool has_copies, const struct sim_options *options,
                       struct sim_stats *total)
{
    struct sim *s = begin(seed, 0x07a6e, options);

    setup_usual_limits(&s->config);
    outage_setup(s);
    setup_hosts(s);
    if (has_copies) {
        copies_setup(s);
    }
    (void)sim_run_until(s, SIM_NEVER, outage_is_over);
    end(s, total);
}

static void run_with_model(uint64_t seed, const struct sim_options *options,
                           struct sim_stats *total)
{
    struct sim *s = begin(seed, 0x1ea5e5, options);

    s->level_1 = options->is_dense;
    s->has_swaps = options->only_swaps;
    s->is_founded_earlier = options->is_dense || seed % 4 < 2;
    s->has_applications = hash64_mix(seed, 36) % 3 == 0;
    setup_all(s);
    if (!s->level_1) {
        contestants_setup(s);
        s->is_restless = seed % 8 == 2 || seed % 16 == 7;
    }
    (void)sim_run_until(s, s->knobs.faults_until, NULL);

    sim_trace(s, NULL, "the faults stop");
    s->recovering = true;
    bool is_restless = s->is_restless;
    s->is_restless = false;
    nemesis_stop(s);
    /* 20 election timeouts by the slowest clock, after the hosts that are down have restarted. */
    sim_us grace = sim_timeouts(s, 3.0 + 40.0 / (s->knobs.bounded_clocks ? 0.9 : 0.5));
    grace += s->knobs.churn ? sim_timeouts(s, 40) : 0; /* for the last changes */
    grace += (s->knobs.churn ? 160 : 40) * sim_slowness(s);
    recover(s, grace - sim_timeouts(s, 10));
    sim_trace(s, NULL, "all nodes agree at index %llu", (unsigned long long)s->commits_count);
    if (!s->level_1) {
        if (!has_had_a_lease(s)) {
            get_a_lease(s, grace);
        }
        s->is_restless = is_restless && !s->knobs.slow;
        outlast_leases(s, grace);
        if (s->is_restless) {
            s->is_restless = false;
            recover(s, grace);
        }
        if (sickness_run(s)) {
            /* After snapshots that did not fit, the leader waits up to 128 T for each attempt. */
            recover(s, grace + sim_timeouts(s, 16 * 128));
            outlast_leases(s, grace);
        }
        watchers_finish(s);
    }
    placement_check(s);
    if (s->has_swaps) {
        swaps_check_rest(s);
    }
    end(s, total);
}

void sim_run(uint64_t seed, const struct sim_options *options, struct sim_stats *total)
{
    if (options->only_planned) {
        run_story(seed, planned_setup, planned_run, options, total);
        return;
    }
    if (options->only_rollouts) {
        run_story(seed, rollouts_setup, rollouts_run, options, total);
        return;
    }
    if (options->only_truth) {
        run_story(seed, truth_setup, truth_run, options, total);
        return;
    }
    if (options->only_copies) {
        run_outage(seed, true, options, total);
        return;
    }
    run_with_model(seed, options, total);
    if (options->only_swaps) {
        return;
    }
    if (options->is_dense) {
        if (seed % 2) {
            run_comeback(seed, options, total);
        }
        return;
    }
    /* Each kind in one seed of four, so that they take little of the time. */
    if (seed % 2 == 0) {
        run_outage(seed, seed % 4 == 2, options, total);
    }
    if (seed % 3 == 0) {
        run_story(seed, hints_setup, hints_run, options, total);
    }
    if (seed % 3 == 1) {
        run_story(seed, hints_setup, mesh_run, options, total);
    }
    if (seed % 5 == 1) {
        run_story(seed, stuck_setup, stuck_run, options, total);
    }
    if (seed % 11 == 0) {
        run_story(seed, rollouts_setup, rollouts_run, options, total);
    }
    if (seed % 10 == 1) {
        run_comeback(seed, options, total);
    }
}
