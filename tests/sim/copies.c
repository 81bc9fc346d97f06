/* What supervisor/loop.c, the resources and their enforcers do for a copy, and its faults. A
 * resource may take longer than the TTL to start or to stop, and only SIGKILL is sure to end it. */
#include "copies.h"

#include "base/err.h"
#include "core/state/status_record.h"
#include "truth.h"

typedef unsigned long long ull;

enum {
    LINGER_MS = 2250,
    SLACK_MS =
        250, /* of the linger time, which the kernel does not need (supervisor/rules/lifetime.h) */
};

/* ---- The clock of a copy ---- */

mono_ms copy_clock(const struct copy *c)
{
    return 1000 + (mono_ms)((double)c->sim->now * c->host->rate) / 1000;
}

static sim_us when(const struct copy *c, mono_ms shown)
{
    if (shown == UINT64_MAX) {
        return SIM_NEVER;
    }
    return shown <= 1000 ? 0 : (sim_us)((double)(shown - 1000) * 1000 / c->host->rate) + 2;
}

/* ---- Resources ---- */

static sim_us gone_at(const struct part *p)
{
    return mono_earlier(p->kill_at, p->ends_at);
}

static bool has_resource_up(const struct copy *c)
{
    for (const struct part *p = c->parts; p < c->parts + COPY_PARTS; p++) {
        if (c->sim->now < gone_at(p)) {
            return true;
        }
    }
    return false;
}

/* After a recovery, the data may not know the earlier holder (invariant 29). */
static void check_alone(const struct copy *c)
{
    const struct copies *copies = c->sim->outage->copies;

    for (const struct copy *other = copies->all; other < copies->all + copies->count; other++) {
        if (other != c && other->kind == c->kind && other->name == c->name &&
            other->won_in == c->won_in && has_resource_up(other)) {
            sim_breaks(c->sim, c->host, 32,
                       "fence %llu has a resource up, and so has a copy on host %u",
                       (ull)c->supervisor.tenure.deadline.fence, other->host->id);
        }
    }
}

static void note_begin(const struct copy *c)
{
    const uint64_t fence = c->supervisor.tenure.deadline.fence;
    struct start *last = &c->sim->outage->copies->begun[c->kind == &claim_of_lock];

    if (fence < last->fence && c->won_in >= last->won_in) {
        sim_breaks(c->sim, c->host, 32, "fence %llu starts after fence %llu", (ull)fence,
                   (ull)last->fence);
    }
    last->fence = fence;
    last->won_in = c->won_in;
    last->at = c->supervisor.tenure.is_paused ? last->at : c->sim->now;
    c->sim->stats.copies++;
}

static bool lingers(const struct copy *c, uint32_t number)
{
    return c->supervisor.settings.resources[number].linger_ms != 0;
}

/* An address that the kernel has removed is put again. A program that was killed stays dead. */
static void give_deadline(struct copy *c, uint32_t number)
{
    const struct deadline *d = &c->supervisor.tenure.deadline;
    struct part *p = &c->parts[number];

    if (!lingers(c, number) && c->sim->now < p->kill_at) {
        p->term_at = when(c, deadline_term_at(d));
        p->kill_at = when(c, deadline_kill_at(d));
    } else if (lingers(c, number) && d->has_short_ttl) { /* the filter */
        p->kill_at = when(c, deadline_kill_at(d));
    } else if (lingers(c, number) && copy_clock(c) + LINGER_MS < d->ends_at) {
        p->kill_at = when(c, d->ends_at - SLACK_MS);
    }
    if (c->sim->now < gone_at(p)) {
        check_alone(c);
    }
}

static sim_us time_to_work(struct sim *s)
{
    return sim_dice(s, s->recovering || sim_dice(s, 8) ? 20000 : 5000000);
}

static void start(struct copy *c, uint32_t number)
{
    struct sim *s = c->sim;
    const bool is_program = supervisor_has_started_program(&c->supervisor);

    c->parts[number] =
        (struct part){.term_at = SIM_NEVER,
                      .kill_at = lingers(c, number) ? 0 : SIM_NEVER,
                      .ends_at = is_program ? s->now + sim_dice(s, 6000000) : SIM_NEVER,
                      .up_at = s->now + time_to_work(s)};
    copy_check_pause(c);
    give_deadline(c, number);
    if (c->program) {
        program_start(c->program, number);
    } else if (is_program) {
        note_begin(c);
        c->guardian = c->supervisor;
        c->has_guardian = c->kind == &claim_of_lock;
    }
}

static void stop(struct copy *c, struct part *p)
{
    const sim_us time = c->program ? program_time_to_stop(c->program, p) : time_to_work(c->sim);

    p->is_stopped = true;
    p->ends_at = mono_earlier(p->ends_at, c->sim->now + time);
}

/* ---- The loop ---- */

static void carry_out(struct copy *c, const struct effect *effect)
{
    if (effect->type == EFFECT_CONNECT) {
        copy_connect(c);
    } else if (effect->type == EFFECT_DISCONNECT) {
        copy_disconnect(c);
    } else if (effect->type == EFFECT_SEND) {
        copy_send(c, &effect->query);
    } else if (effect->type == EFFECT_GUARD) {
        c->guardian = c->supervisor;
        c->has_guardian = c->supervisor.guarded_revision != 0;
    } else if (effect->type == EFFECT_START) {
        start(c, effect->resource_index);
    } else if (effect->type == EFFECT_STOP) {
        stop(c, &c->parts[effect->resource_index]);
    }
    for (uint32_t i = 0; effect->type == EFFECT_DEADLINE && i < c->supervisor.tenure.started_count;
         i++) {
        give_deadline(c, i);
    }
    for (uint32_t i = 0; effect->type == EFFECT_PAUSE && i < c->supervisor.tenure.started_count;
         i++) {
        if (c->supervisor.settings.resources[i].is_health_monitored) {
            c->parts[i].up_at = c->sim->now + time_to_work(c->sim);
        }
    }
}

void copy_tell(struct copy *c, const struct supervisor_event *event)
{
    static struct supervisor_effects effects;
    const enum supervisor_phase before = c->supervisor.phase;

    if (before == PHASE_DONE) {
        return;
    }
    supervisor_step(&c->supervisor, copy_clock(c), event, &effects);
    if (c->supervisor.phase != before) {
        sim_trace(c->sim, c->host, "copy %d enters phase %d, fence %llu. %s",
                  (int)(c - c->sim->outage->copies->all), (int)c->supervisor.phase,
                  (ull)c->supervisor.tenure.deadline.fence, c->supervisor.outcome.message);
    }
    for (uint32_t i = 0; i < effects.count; i++) {
        carry_out(c, &effects.items[i]);
    }
    if (c->program) {
        program_note_step(c->program);
    }
}

static void report(struct copy *c, uint32_t number)
{
    struct supervisor_event event = {.resource_index = number, .error.text = "a fault"};
    struct part *p = &c->parts[number];
    struct sim *s = c->sim;

    if (s->now >= p->term_at && !p->is_stopped && p->term_at < p->ends_at) {
        event.type = EVENT_EXPIRED;
        p->term_at = SIM_NEVER;
    } else if (s->now >= gone_at(p) && (p->is_stopped || p->ends_at != SIM_NEVER)) {
        event.type = EVENT_DOWN;
        event.error.release_cause = c->program ? program_ending(c->program) : ENDING_RELEASED;
        p->ends_at = 0;
    } else if (c->program) {
        if (!program_report(c->program, number, &event)) {
            return;
        }
    } else if (s->now >= p->up_at) {
        event.type = s->recovering || sim_dice(s, 20) ? EVENT_UP : EVENT_FAILED;
        event.error.code = -RD_EINVALID;
        p->up_at = SIM_NEVER;
        event.is_starting = c->fails_check && number == 0;
    } else if (c->fails_check && number == 0 && !p->is_stopped && !sim_dice(s, 4)) {
        event.type = EVENT_CHECK_FAILED;
        event.check_started_at = copy_clock(c);
    } else if (p->is_stopped && !sim_dice(s, 20)) {
        event.type = EVENT_STUCK;
    } else {
        return;
    }
    copy_tell(c, &event);
}

static void take_turn(struct copy *c)
{
    static const struct host_fitness fit = {.status = FITNESS_FIT},
                                     unfit = {.status = FITNESS_UNFIT, .why = "unfit"};
    const struct tenure *t = &c->supervisor.tenure;
    const struct parcel *p;

    if (c->program) {
        program_begin_turn(c->program);
    } else if (c->supervisor.phase <= PHASE_WAITING) {
        const bool is_unfit =
            c->kind == &claim_of_lock && !c->sim->recovering && !sim_dice(c->sim, 200);

        c->fails_check = c->supervisor.settings.max_check_age_ms && !c->sim->recovering &&
                         c->fails_check != !sim_dice(c->sim, 20);
        copy_tell(c, &(struct supervisor_event){.type = EVENT_FITNESS,
                                                .check_error = c->fails_check ? "it fails" : NULL,
                                                .has_check_passed = !c->fails_check,
                                                .fitness = is_unfit ? unfit : fit});
    }
    for (uint32_t i = COPY_PARTS; i-- > 0;) {
        if (t->resources[i] != RESOURCE_DOWN) {
            report(c, i);
        }
    }
    while ((p = copy_receive(c)) != NULL) {
        c->won_in = t->deadline.fence || has_resource_up(c) ? c->won_in : p->recoveries;
        copy_tell(c, &p->event);
    }
    copy_tell(c, &(struct supervisor_event){.type = EVENT_TIMER});
}

/* ---- Processes ---- */

static struct supervisor_settings any_settings(struct copy *c)
{
    static const struct resource_traits others[] = {
        {0}, {.linger_ms = LINGER_MS}, {.survives_cgroup = true, .is_health_monitored = true}};
    struct sim *s = c->sim;
    struct supervisor_settings settings = {.claim_kind = c->kind,
                                           .ttl_ms = OUTAGE_TTL_MAX_MS,
                                           .grace_ms = sim_dice(s, 3000),
                                           .wait_ms =
                                               sim_dice(s, 8) ? UINT64_MAX : sim_dice(s, 3000),
                                           .resources_count = 1 + (uint32_t)sim_dice(s, COPY_PARTS),
                                           .socket = "a socket"};

    for (uint32_t i = 0; i + 1 < settings.resources_count; i++) {
        settings.resources[i] = others[sim_dice(s, c->kind == &claim_of_lock ? 3 : 1)];
    }
    if (c->kind == &claim_of_lock) {
        settings.ttl_ms -= 1000 * sim_dice(s, 3);
        settings.rejoins_queue = sim_dice(s, 2);
        settings.max_check_age_ms = sim_dice(s, 2) * 500;
        settings.preferred_delay_ms = 200 + sim_dice(s, 2000);
        c->preferred = (uint32_t)sim_dice(s, 3);
    }
    c->note_flags = CANDIDATE_ABILITIES | (settings.max_check_age_ms ? CANDIDATE_STARTS : 0U);
    return settings;
}

static void begin(struct copy *c)
{
    const struct supervisor_settings settings =
        c->program ? program_settings(c->program) : any_settings(c);

    supervisor_init(&c->supervisor, &settings, copy_clock(c));
    c->starts_at = SIM_NEVER;
    c->has_guardian = false;
    c->tie = (struct raftd_query){0};
}

void copy_end(struct copy *c)
{
    copy_disconnect(c);
    c->frozen_until = 0;
    c->starts_at = c->sim->now + (c->program ? RESTART_US : sim_dice(c->sim, 500000));
}

/* With the guardian, if `is_all`. Otherwise that takes over, with its copy of the supervisor. */
static void kill_raftctl(struct copy *c, bool is_all)
{
    struct sim *s = c->sim;

    sim_trace(s, c->host, "a copy is killed%s", is_all ? ", with its control group" : "");
    for (uint32_t i = 0; i < COPY_PARTS; i++) {
        const struct resource_traits *traits = &c->supervisor.settings.resources[i];
        const sim_us left = lingers(c, i) ? (traits->linger_ms - SLACK_MS) * 1000ULL : 0;

        c->parts[i].ends_at =
            mono_earlier(c->parts[i].ends_at, traits->survives_cgroup ? SIM_NEVER : s->now + left);
    }
    copy_end(c);
    if (is_all && c->tie.binds_to_cgroup) {
        c->tie_ends_at = s->now + (sim_us)(c->tie.linger_ms * 1000.0 / c->host->rate);
    } else if (!is_all && c->has_guardian) {
        c->has_guardian = false;
        c->starts_at = SIM_NEVER;
        c->supervisor = c->guardian;
        copy_tell(c, &(struct supervisor_event){.type = EVENT_ORPHANED});
    }
}

void copy_act(struct sim *s, uint64_t number)
{
    struct copy *c = &s->outage->copies->all[number];

    if (s->now < c->wake_at) {
        return;
    }
    c->wake_at = SIM_NEVER;
    if (s->recovering && host_is_up(c->host) && !c->program) { /* the operators are done */
        c->host->calls->is_drained = false;
    }
    copy_tend_pause(c);
    copy_serve(c);
    if (s->now >= c->starts_at && !has_resource_up(c) && c->tie_ends_at == SIM_NEVER &&
        (!c->program || program_is_wanted(c->program))) {
        begin(c);
    }
    if (c->starts_at == SIM_NEVER && s->now >= c->frozen_until) {
        take_turn(c);
        if (c->supervisor.phase == PHASE_DONE) {
            copy_end(c);
        } else {
            copy_wake(c, mono_later(when(c, supervisor_next_timer_at(&c->supervisor)), s->now + 1));
        }
    }
    copy_wake(c, s->now + 1 + sim_dice(s, 100000));
}

/* ---- Faults ---- */

/* Mostly a holder. */
static struct copy *pick_victim(struct sim *s)
{
    struct copies *copies = s->outage->copies;
    struct copy *c = NULL;

    for (int tries = 0; tries < 4 && !(c && has_resource_up(c)); tries++) {
        c = &copies->all[sim_dice(s, copies->count)];
    }
    return c;
}

void copies_hand_over(struct sim *s, struct sim_host *h)
{
    if (host_is_up(h)) {
        host_begin(s, h);
        node_request_change(h->node, ++s->outage->copies->hand_overs,
                            &(struct peer_change){.kind = PEER_CHANGE_TRANSFER},
                            host_clock(s, h) + 2 * h->timeout_ms);
        host_end(s, h);
    }
}

void copies_disturb(struct sim *s)
{
    struct copy *c = pick_victim(s);
    const uint64_t dice = sim_dice(s, 8);
    const bool runs = c->starts_at == SIM_NEVER && !c->supervisor.tenure.has_raftctl_died;

    if (dice < 2 && runs) {
        kill_raftctl(c, dice == 0);
    } else if (dice == 2) {
        sim_trace(s, c->host, "a copy is frozen");
        c->frozen_until = s->now + sim_dice(s, 5000000);
    } else if (dice == 3 && runs && c->supervisor.phase < PHASE_STOPPING &&
               !supervisor_has_started_program(&c->supervisor)) {
        copy_tell(c, &(struct supervisor_event){.type = EVENT_SIGNAL, .signal = 15});
    } else if (dice == 4 && host_is_up(c->host)) {
        copy_operate(c, sim_dice(s, 3) ? NATIVE_MOVE : NATIVE_EVICT);
    } else if (dice == 5) {
        copies_hand_over(s, c->host);
    } else if (dice == 6 && host_is_up(c->host)) {
        c->host->calls->is_drained = !sim_dice(s, 2);
    } else if (dice == 7) {
        stops_request(s, &s->hosts[sim_dice(s, s->knobs.hosts)], 1 + (uint32_t)sim_dice(s, 8000));
    }
    if (!sim_dice(s, 3)) {
        copy_pause(&s->outage->copies->all[sim_dice(s, s->outage->copies->count)]);
    }
}

bool copies_have_begun(const struct sim *s, sim_us since)
{
    return s->outage->copies->begun[0].at > since && s->outage->copies->begun[1].at > since;
}

struct copy *copy_add(struct sim *s, struct sim_host *h, const struct claim_kind *kind)
{
    struct copy *c = &s->outage->copies->all[s->outage->copies->count++];

    c->sim = s;
    c->host = h;
    c->kind = kind;
    c->name = "s";
    c->wake_at = c->tie_ends_at = SIM_NEVER;
    copy_wake(c, s->now + sim_timeouts(s, 1));
    return c;
}

/* The clocks differ by less than the margins of the shortest TTL (docs/design/supervisor.md). */
void copies_setup(struct sim *s)
{
    static const double DRIFT = 0.04;

    s->outage->copies = mem_zalloc(sizeof *s->outage->copies);
    for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        h->rate = 1 + DRIFT * ((double)sim_dice(s, 3) - 1);
    }
    s->outage->loss_at += sim_dice(s, 10000000);
    for (uint32_t i = 0; i < COPIES_UNDER_LOCK + s->knobs.hosts; i++) {
        (void)copy_add(s, &s->hosts[i % s->knobs.hosts],
                       i < COPIES_UNDER_LOCK ? &claim_of_lock : &claim_of_leadership);
    }
}
