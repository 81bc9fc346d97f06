/* supervisor.c - the supervisor's state machine. A step first handles its event, and then does the
 * work of the current phase. */
#include "supervisor/rules/supervisor.h"

#include <string.h>

#include "base/check.h"
#include "base/err.h"
#include "base/minmax.h"
#include "base/ttl.h"
#include "supervisor/rules/facts.h"
#include "supervisor/rules/messages.h"
#include "supervisor/rules/standing.h"

enum {
    /* added to a resource's linger time, which the claim must cover at the start */
    PREPARE_MS = 250,
    SLOW_STOP_MS = 250,
};

#define BIT(number) (1U << (unsigned)(number))

static void enter_phase(const struct step *x, enum phase next)
{
    static const unsigned edges[PHASE_DONE + 1] = {
        [PHASE_OUTSIDE] = BIT(PHASE_WAITING) | BIT(PHASE_STOPPING),
        [PHASE_WAITING] = BIT(PHASE_STARTING) | BIT(PHASE_STOPPING),
        [PHASE_STARTING] = BIT(PHASE_ACTIVE) | BIT(PHASE_STOPPING),
        [PHASE_ACTIVE] = BIT(PHASE_STOPPING),
        [PHASE_STOPPING] = BIT(PHASE_RELEASING),
        [PHASE_RELEASING] = BIT(PHASE_OUTSIDE) | BIT(PHASE_DONE),
    };

    rd_assert(edges[x->s->phase] & BIT(next));
    x->s->phase = next;
}

static void begin_tenure(struct supervisor *s)
{
    s->tenure = (struct tenure){0};
    s->has_to_wait = s->is_taken = s->has_printed_link_error = false;
    s->link_error[0] = 0;
    s->retry = (struct retry){0};
    deadline_init(&s->tenure.deadline, s->settings.grace_ms);
    s->tenure.deadline.is_short = s->is_short;
    s->tenure.deadline.renews_twice_as_often = s->settings.kind == &claim_of_leadership;
    for (uint32_t i = 0; !s->is_short && i < s->settings.resources_count; i++) {
        const uint64_t linger_ms = s->settings.resources[i].linger_ms;
        uint64_t *least_ms = &s->tenure.deadline.min_claim_ms;

        *least_ms = max_u64(*least_ms, linger_ms ? linger_ms + PREPARE_MS : 0);
    }
}

/* Returns true if the claim gets the timing of a short TTL. For a lock, the configured TTL counts,
 * even if raftd raises it. */
static bool is_short(const struct supervisor_settings *settings)
{
    return settings->kind != &claim_of_lock || ttl_is_short(settings->ttl_ms);
}

void supervisor_init(struct supervisor *s, const struct supervisor_settings *settings, mono_ms now)
{
    rd_assert(settings->resources_count - 1 < SUPERVISOR_RESOURCES_MAX);
    *s = (struct supervisor){.settings = *settings, .began = now};
    s->is_short = is_short(settings);
    begin_tenure(s);
}

/* ---- Transitions into PHASE_STOPPING. Only the first reason is kept ---- */

static bool is_stopped(const struct supervisor *s)
{
    return s->phase >= PHASE_STOPPING;
}

static bool is_program(const struct step *x)
{
    return x->in->resource == x->s->settings.resources_count - 1;
}

/* Enters PHASE_STOPPING. Returns true if this is the first stop, in which case the caller has to
 * set the reason. A program that has exited, but whose children are still ending, can be stopped,
 * too. */
static bool stop(const struct step *x)
{
    const bool has_program = x->t->resources[x->s->settings.resources_count - 1] != RESOURCE_DOWN;
    const bool is_first = has_program ? !x->t->stopped_at : !is_stopped(x->s);

    if (is_first && has_program) {
        x->t->stopped_at = x->now;
        x->t->ending = ENDING_STOPPED;
    }
    if (!is_stopped(x->s)) {
        enter_phase(x, PHASE_STOPPING);
    }
    return is_first;
}

/* Records that the claim is lost, which ends the renewals, and stops the resources. `why` is as for
 * outcome_set_claim_end(). */
static void lose_claim(const struct step *x, const char *why)
{
    deadline_lose(&x->t->deadline);
    if (stop(x)) {
        outcome_set_claim_end(x, CLAIM_END_LOST, why);
    }
}

/* Records a planned move as the reason for the stop. `fate` and `why` are as for
 * outcome_set_claim_end(). */
static void record_planned_move(const struct step *x, enum claim_end fate, const char *why)
{
    x->t->is_moving = true;
    outcome_set_claim_end(x, fate, why);
}

/* Stops the resources in favor of a host whose check may pass. The candidate immediately rejoins
 * the queue, in last place. */
static void give_way(const struct step *x, const char *why)
{
    if (stop(x)) {
        STEP_NOTE(x, "giving way to a host whose check passes%s: %s",
                  x->s->trial ? ", or that has not had its turn" : "", why);
        x->t->ending = ENDING_CHECK_FAILED;
        x->t->will_rejoin = true;
    }
}

/* Gives up the lock because the check has failed. A holder that has never been ready rejoins the
 * queue even if it is not a service, because a new raftctl would not know that this host has had
 * its turn. */
static void give_up_for_check(const struct step *x)
{
    if (!stop(x)) {
        return;
    }
    if (x->s->settings.rejoins_queue || !x->t->ran_at) {
        standing_fail(x, x->t->failure_why, PUBLIC_WHY_CHECK);
    } else {
        outcome_set_claim_end(x, CLAIM_END_GIVEN_UP, x->t->failure_why);
        x->s->outcome.code = -RD_ENOT_READY;
        x->s->outcome.is_routine = true;
    }
    x->t->ending = ENDING_CHECK_FAILED;
}

/* ---- Events of the process ---- */

/* Handles a signal that arrives before the program has started, by stopping. For a holder without a
 * command, a signal is the normal way to end, even during its start. */
static void on_signal(const struct step *x)
{
    rd_assert(!supervisor_has_started_program(x->s));
    (void)stop(x);
    x->t->will_rejoin = false;
    if (x->t->started && !x->s->settings.program) {
        return;
    }
    x->s->outcome.signal = x->in->signal;
    x->s->outcome.status = 128 + x->in->signal;
}

/* Cleans up after raftctl has died. The guardian's copy of the state may predate the start of a
 * resource, so every resource that could have survived is stopped (S4). */
static void on_orphaned(const struct step *x)
{
    struct tenure *t = x->t;

    t->lease = t->lease ? t->lease : x->in->answer.lease;
    t->entry_revision = t->entry_revision ? t->entry_revision : x->in->answer.revision;
    t->started = x->s->settings.resources_count;
    for (uint32_t i = 0; i < t->started; i++) {
        const struct resource_traits *traits = &x->s->settings.resources[i];

        t->resources[i] =
            traits->linger_ms || traits->survives_cgroup ? RESOURCE_UP : RESOURCE_DOWN;
    }
    step_disconnect(x);
    deadline_lose(&t->deadline);
    (void)stop(x);
    t->is_orphan = true;
    t->will_rejoin = x->s->settings.rejoins_queue = false;
    t->ending = ENDING_DIED;
}

static void on_fitness(const struct step *x)
{
    rd_assert(x->s->phase <= PHASE_WAITING);
    const struct fitness fitness = standing_handle_fitness(x);

    if (fitness.status == FITNESS_UNFIT &&
        strncmp(fitness.why, x->s->unfit, sizeof x->s->unfit - 1) != 0) {
        standing_leave_queue(x, fitness.why, fitness.public_reason);
        if (x->s->phase == PHASE_WAITING) {
            (void)stop(x);
        }
    } else if (fitness.status == FITNESS_FIT && x->s->phase == PHASE_OUTSIDE) {
        x->s->unfit[0] = x->s->where[0] = 0;
        deadline_ask_now(&x->t->deadline);
        enter_phase(x, PHASE_WAITING);
    }
}

/* Applies the settings of a reload. The deadline gets a new grace period only with the next answer,
 * because a longer one makes SIGTERM earlier, which could end a claim while raftd is away.
 *
 * The next request carries the new status record. A standby that gains --ready repeats
 * `enter-lock`, because only that answer confirms that the record is stored, and a planned move
 * needs the record to wait for a first --ready. */
static void on_reload(const struct step *x)
{
    const struct reloaded_settings *next = &x->in->reload;
    const bool enters_again = next->has_new_value || (next->consults && !x->s->settings.consults &&
                                                      x->s->phase == PHASE_WAITING);

    x->s->settings.grace_ms = next->grace_ms;
    x->s->settings.planned_grace_ms = next->planned_grace_ms;
    x->s->settings.check_age_ms = next->check_age_ms;
    x->s->settings.follows_leader = next->follows_leader;
    x->s->settings.consults = next->consults;
    x->s->settings.has_ready = next->has_ready;
    x->s->is_proven &= next->check_age_ms != 0;
    x->s->trial = next->check_age_ms ? x->s->trial : TRIAL_OPEN;
    x->t->value = enters_again && x->t->lease ? VALUE_IS_NEW : x->t->value;
    deadline_ask_now(&x->t->deadline);
}

static mono_ms wait_ends_at(const struct supervisor *s)
{
    return s->settings.wait_ms == UINT64_MAX ? UINT64_MAX : s->began + s->settings.wait_ms;
}

static void check_wait_timeout(const struct step *x)
{
    const struct supervisor *s = x->s;
    const bool has_tried =
        s->settings.tries_once && (s->unfit[0] || (supervisor_is_claim_denied(s) && s->is_taken));

    if (!has_tried) {
        messages_print_waiting(x);
    }
    if ((has_tried || x->now >= wait_ends_at(s)) && stop(x)) {
        outcome_set_wait_timeout(x);
    }
}

/* Checks the timeout of the wait and the deadline of the claim. The enforcers do not depend on this
 * timer. During a stop only they watch the deadline, so a late renewal still gives the program more
 * of its grace period. */
static void on_timer(const struct step *x)
{
    if (x->s->phase <= PHASE_WAITING) {
        check_wait_timeout(x);
    } else if (!is_stopped(x->s) && x->now >= deadline_term_at(&x->t->deadline)) {
        lose_claim(x, NULL);
    }
}

/* ---- Events of the connection. In PHASE_RELEASING, only the claim's `release` handles its errors
 * ---- */

static void on_link_up(const struct step *x)
{
    rd_assert(x->s->link == LINK_OPENING);
    x->s->link = LINK_OPEN;
}

static void on_link_down(const struct step *x)
{
    struct supervisor *s = x->s;
    const struct trouble *trouble = &x->in->trouble;

    if (s->phase == PHASE_RELEASING) {
        return;
    }
    step_disconnect(x);
    (void)retry_later(&s->retry, x->now, RETRY_MS, s->settings.kind->retry_ms_max);
    STEP_PRINT(s->link_error, "%s", trouble->text);
    if (!trouble->is_transient && !supervisor_has_started_program(s) && stop(x)) {
        outcome_set_error(x, trouble);
    }
    if (x->t->deadline.fence && !(trouble->is_transient && s->settings.kind->survives_disconnect)) {
        lose_claim(x, trouble->text);
    }
}

static void apply_decision(const struct step *x, enum deadline_decision decision, bool is_shorter)
{
    if (decision == DEADLINE_CONTINUES || is_shorter) {
        (void)step_add_effect(x, EFFECT_DEADLINE);
    }
    if (decision == DEADLINE_BEGINS) {
        enter_phase(x, PHASE_STARTING);
    } else if (decision == DEADLINE_LOST) {
        lose_claim(x, x->s->where);
    }
    if (x->t->deadline.fence && x->t->is_asked && stop(x)) {
        record_planned_move(x, CLAIM_END_MOVED, x->s->settings.kind->step_down_text);
    }
}

static void stop_if_drained_or_unfit(const struct step *x)
{
    const struct supervisor *s = x->s;

    if (s->is_drained && s->phase != PHASE_OUTSIDE && stop(x)) {
        if (!supervisor_has_started_program(s)) {
            standing_leave_queue(x, standing_why_drained(s), NULL);
        } else if (standing_is_paused_elsewhere(s)) {
            record_planned_move(x, CLAIM_END_PAUSED, s->paused);
        } else {
            record_planned_move(x, CLAIM_END_MOVED, "its member is drained");
        }
    } else if ((s->check_error[0] || s->trial) && !x->t->started &&
               standing_must_give_way(x, x->now)) {
        give_way(x, s->check_error[0] ? s->check_error
                                      : "the check has failed while this host held the lock");
    }
}

/* Decides after a failed check, once raftd has answered, whether the holder gives up the lock or
 * keeps it as the last resort. */
static void decide_after_failed_check(const struct step *x)
{
    if (x->t->failure != FAILURE_IS_SENT || x->in->answer.to != QUERY_HOLD_LOCK ||
        is_stopped(x->s)) {
        return;
    }
    if (x->in->answer.is_last_resort || x->s->settings.follows_leader) {
        x->t->failure = FAILURE_IS_TOLERATED;
        STEP_WARN(x, "%s. No other host would do better, so this one keeps the lock",
                  x->t->failure_why);
    } else {
        give_up_for_check(x);
    }
}

static void reset_readiness(const struct step *x)
{
    x->t->runs = false;
    x->t->unready_reason[0] = 0;
    for (uint32_t i = 0; i < x->t->started; i++) {
        x->t->unready[i] |= x->s->settings.resources[i].is_watched;
    }
}

/* Applies the start or end of `raftctl pause` to a holder. A holder that is stopping finishes its
 * stop. The change is reported to raftd at once, because the command waits for it. */
static void apply_pause(const struct step *x)
{
    const struct supervisor *s = x->s;
    struct tenure *t = x->t;

    if (!t->deadline.fence || is_stopped(s) || t->is_paused == s->is_paused_here) {
        return;
    }
    t->is_paused = s->is_paused_here;
    t->failure = FAILURE_NONE;
    if (!t->is_paused) {
        reset_readiness(x);
    }
    (void)step_add_effect(x, EFFECT_PAUSE);
    if (supervisor_has_started_program(s)) { /* otherwise this step may print the start message */
        STEP_NOTE(x, "%s", t->is_paused ? s->paused : "the pause has ended");
    }
    deadline_ask_now(&t->deadline);
}

static void on_answer(const struct step *x)
{
    struct supervisor *s = x->s;
    const struct deadline before = x->t->deadline;
    enum deadline_decision decision = DEADLINE_NONE;

    rd_assert(s->link == LINK_OPEN);
    if (s->phase == PHASE_RELEASING) {
        return;
    }
    if (!s->settings.kind->handle_answer(x, &decision)) {
        on_link_down(x);
        return;
    }
    if (s->where[0]) {
        s->link_error[0] = 0;
        s->has_printed_link_error = false;
        s->retry.last_ms = 0;
    }
    apply_decision(x, decision, before.fence && x->t->deadline.ends_at < before.ends_at);
    stop_if_drained_or_unfit(x);
    apply_pause(x);
    decide_after_failed_check(x);
}

/* ---- Events of resources ---- */

/* Records why a resource is not ready ("" if it is ready again). A change is reported to raftd at
 * once, so that no view says `held` for a service that is down. */
static void record_unready_reason(const struct step *x, const char *why)
{
    if (!why[0] && x->t->unready_resource != x->in->resource) {
        return;
    }
    x->t->unready_resource = x->in->resource;
    x->t->public_unready_reason = why[0] ? x->in->trouble.public_reason : NULL;
    if (strncmp(why, x->t->unready_reason, sizeof x->t->unready_reason - 1) != 0) {
        STEP_PRINT(x->t->unready_reason, "%s", why);
        /* Before the program has started, this step prints the start message instead. */
        if (supervisor_has_started_program(x->s) && !x->in->prints_own_messages) {
            STEP_NOTE(x, "%s", why[0] ? why : "the units run");
        }
        deadline_ask_now(&x->t->deadline);
    }
}

static void on_up(const struct step *x)
{
    enum resource_state *state = &x->t->resources[x->in->resource];
    const bool was_ready = step_is_all_ready(x->t);

    *state = *state == RESOURCE_STARTING ? RESOURCE_UP : *state;
    x->t->unready[x->in->resource] = x->in->is_starting;
    if (x->in->trouble.text) {
        record_unready_reason(x, x->in->trouble.text);
        /* the recorded reason may belong to another resource */
        if (x->t->runs && !was_ready && step_is_all_ready(x->t)) {
            deadline_ask_now(&x->t->deadline);
        }
    }
}

/* Handles a failed resource by stopping all resources. The renewals continue, so that the program
 * has its whole grace period. If the stop is slow, raftd learns of the failure meanwhile. */
static void on_failed(const struct step *x)
{
    const struct trouble *trouble = &x->in->trouble;
    struct supervisor_outcome *o = &x->s->outcome;

    if (!stop(x)) {
        return;
    }
    if (x->s->settings.rejoins_queue ||
        (!supervisor_has_started_program(x->s) && trouble->is_transient)) {
        standing_fail(x, trouble->text, trouble->public_reason);
    } else if (!supervisor_has_started_program(x->s)) {
        outcome_set_error(x, trouble);
    } else {
        outcome_set_claim_end(x, CLAIM_END_GIVEN_UP, trouble->text);
        o->code = trouble->is_routine ? trouble->code : o->code;
        o->is_routine = trouble->is_routine;
    }
    x->t->ending = trouble->ending ? trouble->ending : x->t->ending;
    deadline_ask_by(&x->t->deadline, x->now + SLOW_STOP_MS);
}

/* Handles a holder's check that has failed too often: the holder is no longer ready, and asks raftd
 * for a better host. With --ready it gives up the lock once in any case, because that script runs
 * only on a standby. */
static void handle_check_failure(const struct step *x)
{
    struct tenure *t = x->t;
    const bool has_to_leave =
        x->s->settings.has_ready && !x->s->trial && !x->s->settings.follows_leader;

    standing_end_trial(x);
    STEP_PRINT(t->failure_why, "%s", x->in->trouble.text);
    STEP_PRINT(x->s->check_error, "%s", x->in->trouble.text);
    t->failure = FAILURE_IS_NEW;
    t->unready[x->in->resource] = true;
    t->runs = false;
    deadline_ask_now(&t->deadline);
    if (has_to_leave) {
        give_up_for_check(x);
    }
}

/* Handles a failed check on a holder, which may have to give way to a better host. If the check had
 * already failed on the standby, giving way does not count as this host's turn. */
static void on_check_failed(const struct step *x)
{
    if (x->in->has_failed && !is_stopped(x->s)) {
        handle_check_failure(x);
    } else if (!x->t->runs && standing_must_give_way(x, x->in->began)) {
        if (!x->s->check_error[0]) {
            standing_end_trial(x);
        }
        give_way(x, x->in->trouble.text);
    }
}

/* Handles a resource that does not stop, by warning and reporting it to raftd. The supervisor stays
 * in PHASE_STOPPING, so this host keeps the lock (S3, S4). */
static void on_stuck(const struct step *x)
{
    const struct deadline *d = &x->t->deadline;

    STEP_PRINT(x->t->stuck, "%s", x->in->trouble.text);
    STEP_WARN(x, "stuck: %s. %s", x->t->stuck,
              d->lost || x->now >= d->ends_at
                  ? "The lock is lost, so another host may run beside it"
                  : "The lock stays here until that ends, until raftctl evict, or until this host "
                    "loses the cluster");
    deadline_ask_now(&x->t->deadline);
    deadline_ask_now(&x->t->alarm);
}

static void on_ends(const struct step *x)
{
    if (!is_stopped(x->s)) {
        enter_phase(x, PHASE_STOPPING);
    }
}

static void on_expired(const struct step *x)
{
    lose_claim(x, x->in->trouble.text);
}

/* Handles a resource that has left the control group. A renewal that no longer binds the lease to
 * the group is sent at once (S5). */
static void on_escaped(const struct step *x)
{
    x->t->has_escaped = true;
    deadline_ask_now(&x->t->deadline);
}

static void on_down(const struct step *x)
{
    struct tenure *t = x->t;

    t->resources[x->in->resource] = RESOURCE_DOWN;
    t->was_killed |= t->is_moving && x->in->was_killed;
    if (is_program(x) && !t->is_orphan) {
        outcome_set_program_end(x);
        t->ending = t->stopped_at ? t->ending : x->in->trouble.ending;
    }
    if (x->in->is_recorded && t->ending == ENDING_DIED) {
        t->ending = ENDING_RELEASED;
    }
    on_ends(x);
}

/* ---- What each phase does after an event ---- */

/* Returns true if the lease has to be renewed now. Renewals continue while resources start and stop
 * (S3). Outside the queue, the lease keeps the record of why this host is unfit. */
static bool renews(const struct supervisor *s)
{
    if (s->phase == PHASE_OUTSIDE) {
        return s->unfit[0] && !s->settings.tries_once;
    }
    return s->phase < PHASE_RELEASING && !s->tenure.deadline.lost;
}

static mono_ms next_request_at(const struct supervisor *s)
{
    const bool is_alarm = supervisor_raises_alarm(s);

    if (!(renews(s) || is_alarm) || s->link == LINK_OPENING) {
        return UINT64_MAX;
    }
    return s->link == LINK_OPEN ? deadline_due(is_alarm ? &s->tenure.alarm : &s->tenure.deadline)
                                : s->retry.at;
}

static void send_due_request(const struct step *x)
{
    if (x->now < next_request_at(x->s) ||
        (x->s->link == LINK_CLOSED && x->s->phase == PHASE_OUTSIDE &&
         x->now >= wait_ends_at(x->s))) {
        return;
    }
    if (x->s->link == LINK_CLOSED) {
        step_connect(x);
    } else {
        deadline_asked(supervisor_raises_alarm(x->s) ? &x->t->alarm : &x->t->deadline,
                       x->now); /* S1 */
        x->s->settings.kind->send_request(x);
    }
}

/* Returns true if enough of the claim is left to start the resource. A resource that lingers has to
 * be gone or silent before the claim ends (S2). */
static bool has_time_for(const struct step *x, const struct resource_traits *traits)
{
    const struct deadline *d = &x->t->deadline;
    const uint64_t linger_ms = d->is_short ? 2 * deadline_margin_ms(d) : traits->linger_ms;
    const uint64_t needs_ms = traits->linger_ms ? linger_ms + PREPARE_MS / 2 : 0;

    return x->now < deadline_term_at(d) && x->now + needs_ms <= d->ends_at;
}

static void start_next(const struct step *x)
{
    struct tenure *t = x->t;

    if (t->started && t->resources[t->started - 1] != RESOURCE_UP) {
        return;
    }
    if (supervisor_has_started_program(x->s)) {
        enter_phase(x, PHASE_ACTIVE);
        deadline_ask_by(&t->deadline, t->is_paused ? 0 : UINT64_MAX);
    } else if (has_time_for(x, &x->s->settings.resources[t->started])) {
        rd_assert(t->deadline.fence && !t->deadline.lost && x->now < t->deadline.ends_at); /* S2 */
        const uint32_t next = t->started++;

        if (supervisor_has_started_program(x->s)) {
            messages_print_start(x);
        }
        t->resources[next] = RESOURCE_STARTING;
        step_add_effect(x, EFFECT_START)->resource = next;
    }
}

/* Records the moment at which all resources are ready. This is reported to raftd at once if a
 * step-down waits for it. */
static void notice_readiness(const struct step *x)
{
    if (!x->t->runs && step_is_all_ready(x->t)) {
        x->t->runs = true;
        x->t->ran_at = x->now;
        standing_open_trial(x);
        facts_update(x);
        deadline_ask_by(&x->t->deadline, x->t->is_awaited ? 0 : UINT64_MAX);
    }
}

static void stop_next(const struct step *x)
{
    uint32_t left = x->t->started;

    while (left && x->t->resources[left - 1] == RESOURCE_DOWN) {
        left--;
    }
    if (!left) { /* S4 */
        enter_phase(x, PHASE_RELEASING);
    } else if (x->t->resources[left - 1] != RESOURCE_STOPPING) {
        x->t->resources[left - 1] = RESOURCE_STOPPING;
        step_add_effect(x, EFFECT_STOP)->resource = left - 1;
    }
}

static void release(const struct step *x)
{
    if (!x->s->settings.kind->release(x)) {
        return;
    }
    step_disconnect(x);
    x->t->will_rejoin |= x->s->settings.rejoins_queue && x->s->outcome.status == SUPERVISOR_LOST;
    enter_phase(x, x->t->will_rejoin ? PHASE_OUTSIDE : PHASE_DONE);
    if (x->t->will_rejoin) {
        standing_prepare_rejoin(x);
        begin_tenure(x->s);
    }
}

/* Starts a guardian for each new place in the queue, because a dead candidate would block the queue
 * when its turn comes. */
static void guard_queue_entry(const struct step *x)
{
    if (x->s->phase <= PHASE_WAITING && x->s->guarded != x->t->entry_revision) {
        x->s->guarded = x->t->entry_revision;
        (void)step_add_effect(x, EFFECT_GUARD);
    }
}

void supervisor_step(struct supervisor *s, mono_ms now, const struct supervisor_event *in,
                     struct supervisor_effects *out)
{
    static void (*const handlers[])(const struct step *) = {[EVENT_TIMER] = on_timer,
                                                            [EVENT_SIGNAL] = on_signal,
                                                            [EVENT_ORPHANED] = on_orphaned,
                                                            [EVENT_FITNESS] = on_fitness,
                                                            [EVENT_LINK_UP] = on_link_up,
                                                            [EVENT_LINK_DOWN] = on_link_down,
                                                            [EVENT_ANSWER] = on_answer,
                                                            [EVENT_UP] = on_up,
                                                            [EVENT_FAILED] = on_failed,
                                                            [EVENT_ENDS] = on_ends,
                                                            [EVENT_EXPIRED] = on_expired,
                                                            [EVENT_ESCAPED] = on_escaped,
                                                            [EVENT_CHECK_FAILED] = on_check_failed,
                                                            [EVENT_STUCK] = on_stuck,
                                                            [EVENT_DOWN] = on_down,
                                                            [EVENT_RELOAD] = on_reload};
    static void (*const phase_handlers[PHASE_DONE])(const struct step *) = {
        [PHASE_STARTING] = start_next,
        [PHASE_ACTIVE] = notice_readiness,
        [PHASE_STOPPING] = stop_next,
        [PHASE_RELEASING] = release};
    const struct step x = {.s = s, .t = &s->tenure, .now = now, .in = in, .out = out};

    rd_assert(s->phase != PHASE_DONE);
    rd_assert(in->type < EVENT_UP || s->tenure.resources[in->resource] != RESOURCE_DOWN);
    out->count = 0;
    s->tenure.deadline.stalled_ms[0] += in->stalled_ms;
    handlers[in->type](&x);
    facts_update(&x);
    for (enum phase phase = PHASE_STARTING; phase < PHASE_DONE; phase++) {
        if (s->phase == phase) { /* the work of a phase may lead into a later phase */
            phase_handlers[phase](&x);
        }
    }
    send_due_request(&x);
    guard_queue_entry(&x);
    rd_assert(!renews(s) || s->link != LINK_OPEN ||
              now < deadline_due(&s->tenure.deadline)); /* S3 */
}

mono_ms supervisor_due(const struct supervisor *s)
{
    const mono_ms request_at = next_request_at(s);

    if (s->phase <= PHASE_WAITING) {
        const mono_ms prints_at = s->has_printed_any ? UINT64_MAX : s->began + MESSAGES_SLOW_MS;
        const mono_ms returns_at = s->pause.at ? s->pause.at : UINT64_MAX;

        return mono_earlier(mono_earlier(request_at, returns_at),
                            mono_earlier(prints_at, wait_ends_at(s)));
    }
    if (s->phase == PHASE_RELEASING) {
        return mono_earlier(s->tenure.release_by,
                            s->link == LINK_CLOSED ? s->retry.at : UINT64_MAX);
    }
    return is_stopped(s) ? request_at
                         : mono_earlier(request_at, deadline_term_at(&s->tenure.deadline));
}
