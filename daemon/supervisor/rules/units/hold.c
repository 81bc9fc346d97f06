/* hold.c - the units on a holder: their start, and whether they work (U3, U9, U12 to U16). */
#include "base/human.h"
#include "supervisor/rules/units/needs.h"
#include "supervisor/rules/units/order.h"
#include "supervisor/rules/units/unit_step.h"

enum { ATTEMPTS_MAX = 5 };

void hold_begin(const struct unit_step *x)
{
    unit_step_enter_phase(x, UNIT_PHASE_HOLDING);
    x->a->hold = (struct unit_hold_state){.is_paused = x->in->is_paused};
    x->t->is_open = false;
    UNIT_GROUP_EACH (x->t, s) {
        s->is_started = s->has_run = s->is_start_pending = false;
    }
}

/* Handles the start or end of a pause of the lock. After a pause the start begins anew, except that
 * the gate is already open, and jobs count as started. A failure from before the pause remains. */
void hold_pause(const struct unit_step *x)
{
    struct unit_machine *a = x->a;

    if (a->phase != UNIT_PHASE_HOLDING || a->hold.has_failed) {
        return;
    }
    a->last = (struct unit_report){.news = UNIT_REPORT_UNFIT};
    a->hold.is_paused = x->in->is_paused;
    if (a->hold.is_paused) {
        /* a failure that is not evaluated yet counts as part of the pause */
        a->hold.failure[0] = 0;
        return;
    }
    a->hold = (struct unit_hold_state){0};
    a->began = x->now;
    UNIT_GROUP_EACH (x->t, s) {
        s->is_started &= unit_is_job(&s->unit);
        s->has_run = s->is_start_pending = false;
    }
    discovery_restart(x, false);
    unit_step_discard_poll(x);
}

#define FAIL(x, ...)                                                                               \
    ((x)->a->hold.has_failed = true, unit_step_report(x, UNIT_REPORT_FAILED, __VA_ARGS__))

/* ---- The start ---- */

static void end_start(const struct unit_step *x)
{
    x->a->hold.attempts = 0;
    UNIT_GROUP_EACH (x->t, s) {
        s->is_started |= s->is_picked;
        s->has_run |= s->is_picked;
    }
}

/* Flags the units whose start has to be repeated: those that are down, and need a daemon that has
 * restarted since they last ran. Their gate may have skipped their start, and systemd soon forgets
 * why a unit is down (U16). */
static void find_skipped_starts(const struct unit_step *x)
{
    UNIT_GROUP_EACH (x->t, s) {
        const struct unit *u = &s->unit;
        const uint64_t runs = needs_hash_of_runs(x->t, s);

        s->is_start_pending &= !s->is_started;
        if (unit_is_active(u) || unit_awaits_restart(u)) {
            s->has_run = true;
            s->runs = runs;
        } else if (s->has_run && unit_is_down(u) && !s->may_run) {
            s->has_run = false;
            s->is_start_pending = (!runs || runs != s->runs) && !unit_has_failed(u) &&
                                  !unit_is_job(u) && !needs_may_idle(x->t, s);
            s->is_started &= !s->is_start_pending;
        }
    }
}

/* Returns true if a picked unit has to wait for a daemon that it needs. The first start of a named
 * unit does not wait for a poll, because a second start does no harm. */
static bool awaits_daemons(const struct unit_group *t)
{
    UNIT_GROUP_EACH (t, s) {
        if (s->is_picked && (s->is_start_pending || !unit_group_is_named(t, s)) &&
            !needs_hash_of_runs(t, s)) {
            return true;
        }
    }
    return false;
}

/* Records the result of `systemctl start`. A failure is evaluated only after the next poll. */
static void record_start_result(const struct unit_step *x)
{
    struct unit_hold_state *h = &x->a->hold;
    /* the start is not from before a pause */
    const bool is_awaited = h->has_reset && !h->is_paused;

    UNIT_GROUP_EACH (x->t, s) {
        s->may_run |= s->is_picked;
    }
    if (is_awaited && x->in->has_failed) {
        h->attempts++;
        h->has_failed_soon = x->now < h->attempt_at + SILENCE_MS;
        unit_step_explain_error(x, "start", h->failure);
    } else if (is_awaited) {
        end_start(x);
    }
    unit_step_discard_poll(x);
}

/* Returns true if a failed start of this unit should be repeated. systemctl also fails if it only
 * loses its connection to systemd, as in a daemon-reexec. The job then continues, or systemd has
 * never got it. In the second case the unit is inactive, as it is after a failed dependency. So
 * that start is repeated only once, and only if it took little time. */
static bool may_still_start(const struct unit_hold_state *h, const struct unit *u)
{
    if (unit_has_failed(u) || unit_awaits_restart(u) || unit_is_stopping(u)) {
        return false;
    }
    return unit_is_down(u) ? h->attempts == 1 && h->has_failed_soon : h->attempts < ATTEMPTS_MAX;
}

/* Decides after a failed start whether to retry or give up. Only a named unit fails the holder; a
 * companion may fail, as it may at a boot. */
static void evaluate_failed_start(const struct unit_step *x)
{
    struct unit_hold_state *h = &x->a->hold;

    UNIT_GROUP_EACH (x->t, s) {
        if (s->is_picked && !may_still_start(h, &s->unit)) {
            end_start(x);
            if (unit_group_is_named(x->t, s)) {
                FAIL(x, "%s", h->failure)->cause = unit_cause(&s->unit, CAUSE_UNIT_FAILED);
            }
        }
    }
    h->failure[0] = 0;
}

void hold_handle_result(const struct unit_step *x, enum unit_action action)
{
    if (action == UNIT_ACTION_START || action == UNIT_ACTION_LAUNCH) {
        record_start_result(x);
    } else if (action != UNIT_ACTION_RESET_FAILED && x->in->has_failed) {
        (void)FAIL(x, "%s", x->in->text);
    }
}

/* Begins `systemctl reset-failed` for the failed units, because a unit may have reached its limit
 * of starts. */
static void reset_failed(const struct unit_step *x)
{
    bool has_any = false;

    UNIT_GROUP_EACH (x->t, s) {
        s->is_picked = s->is_guarded && unit_has_failed(&s->unit);
        has_any |= s->is_picked;
        unit_health_begin(&s->health, &s->unit);
    }
    x->a->hold.has_reset = true;
    if (has_any) {
        unit_step_begin_action(x, UNIT_ACTION_RESET_FAILED);
    }
}

/* Takes the next step of the start, and returns true when all units were started. The gate opens
 * only after systemd has answered, because a systemd that hangs could not prove a stop. */
static bool start_next(const struct unit_step *x)
{
    struct unit_machine *a = x->a;

    discovery_list_cgroups(x);
    if (a->action ||
        (!a->is_fresh && (!a->group.is_open || !a->hold.has_reset || a->hold.attempts))) {
        return false;
    }
    if (!a->hold.has_reset) {
        reset_failed(x);
    }
    if (!a->action && !a->group.is_open) {
        a->group.is_open = true;
        unit_step_begin_action(x, UNIT_ACTION_OPEN_GATES);
    }
    const struct unit_slot *first =
        a->action || a->hold.is_paused ? NULL : order_pick_start(x->t, a->hold.is_up);
    char why[UNIT_WHY_SIZE];
    if (first && awaits_daemons(x->t)) {
        return false;
    }
    if (first && !unit_is_active(&first->unit) &&
        installation_blocks_start(&a->installation, x->now, why)) {
        FAIL(x, "%s", why)->was_stopped = true;
        return false;
    }
    if (first) {
        const bool is_awaited = unit_group_is_named(x->t, first) ||
                                unit_has_suffix(&first->unit, ".socket") ||
                                unit_has_suffix(&first->unit, ".automount");

        UNIT_GROUP_EACH (x->t, s) {
            s->may_run |= s->is_picked;
            s->runs = s->is_picked ? needs_hash_of_runs(x->t, s) : s->runs;
        }
        a->hold.attempt_at = x->now;
        unit_step_begin_action(x, is_awaited ? UNIT_ACTION_START : UNIT_ACTION_LAUNCH);
    }
    return !a->action;
}

static void check_start_timeout(const struct unit_step *x)
{
    const struct unit_machine *a = x->a;
    const uint64_t limit_ms = a->settings.start_ms;
    const struct unit_slot *late = x->t->slots;

    while (late->is_started && unit_group_is_named(x->t, late + 1)) {
        late++;
    }
    if (!a->group.is_open && x->now >= a->began + unit_poll_timeout_ms(a)) {
        (void)FAIL(x, "%s", a->poll_error[0] ? a->poll_error : UNIT_WHY_NO_ANSWER);
    } else if (!a->hold.is_up && !a->hold.is_paused && limit_ms && x->now >= a->began + limit_ms) {
        FAIL(x, "%s has not started within %s (see --check-start)", late->unit.id,
             human_duration_text(limit_ms).text)
            ->cause = unit_timeout_cause(&late->unit, limit_ms);
    }
}

/* ---- Whether the units work ---- */

/* Returns true if `s` is a daemon that is part of a named unit without a process of its own, such
 * as postgresql.service. Such a unit works only if its parts do: the services that end with it, and
 * that it starts or that are enabled as PartOf= it. */
static bool is_part(const struct unit_group *t, const struct unit_slot *s, bool is_paused)
{
    UNIT_GROUP_EACH (t, whole) {
        const unsigned relations = unit_group_relation(t, s, whole);
        const bool is_started = unit_group_relation(t, whole, s) & RELATION_STARTS ||
                                (s->is_started && !(relations & RELATION_STARTS));

        if (unit_group_is_named(t, whole) && unit_is_setup_service(&whole->unit) &&
            (whole->is_started || is_paused) && is_started && relations & RELATION_ENDS_WITH) {
            return unit_is_daemon(&s->unit);
        }
    }
    return false;
}

bool hold_watches(const struct unit_group *t, const struct unit_slot *companion)
{
    return is_part(t, companion, false) || unit_group_is_triggered(t, companion, "");
}

/* Returns true if an active socket, automount or named trigger starts the unit on demand. Its
 * clients then do not notice whether it is running. */
static bool is_on_demand(const struct unit_group *t, const struct unit_slot *s)
{
    UNIT_GROUP_EACH (t, trigger) {
        const struct unit *u = &trigger->unit;

        if (trigger->is_guarded && unit_group_relation(t, trigger, s) & RELATION_TRIGGERS &&
            unit_is_active(u) &&
            (unit_group_is_named(t, trigger) || unit_has_suffix(u, ".socket") ||
             unit_has_suffix(u, ".automount"))) {
            return true;
        }
    }
    return false;
}

/* Returns true if the holder's health depends on this unit now. It never depends on a job, which
 * may fail, and runs again at its next time. */
static bool is_watched(const struct unit_step *x, const struct unit_slot *s)
{
    const struct unit_group *t = x->t;
    const bool is_paused = x->a->hold.is_paused;

    if (!s->is_guarded || s->is_transient || unit_is_job(&s->unit) ||
        unit_group_is_triggered(t, s, ".timer")) {
        return false;
    }
    if (unit_group_is_named(t,
                            s)) { /* with RestartMode=direct, its start continues across a crash */
        return (s->is_started && !s->is_start_pending) || is_paused ||
               (s->is_picked && x->a->action == UNIT_ACTION_START && !s->may_run &&
                !unit_is_down(&s->unit));
    }
    return !s->is_start_pending &&
           (is_part(t, s, is_paused) || (x->a->hold.is_up && hold_watches(t, s)));
}

/* Evaluates all watched units, and returns the worst status. Only a unit's state shows whether it
 * works, because a start with a false condition also succeeds. */
static struct unit_health_status evaluate_units(const struct unit_step *x)
{
    struct unit_health_status worst = {0}, status;
    bool restarts = false;

    UNIT_GROUP_EACH (x->t, s) {
        const struct unit_health_rules rules = {.start_ms = x->a->settings.start_ms,
                                                .stop_ms = x->a->settings.grace_ms,
                                                .seen_at = x->a->seen_at,
                                                .is_on_demand = is_on_demand(x->t, s),
                                                .is_optional = !unit_group_is_named(x->t, s)};

        if (is_watched(x, s)) {
            unit_health_evaluate(&s->health, &s->unit, &rules, x->now, &status);
        } else if (s->is_start_pending && (unit_group_is_named(x->t, s) || hold_watches(x->t, s))) {
            status = (struct unit_health_status){.level = UNIT_HEALTH_AILS, .restarts = true};
            STEP_PRINT(status.why, "%s is starting", s->unit.id);
        } else {
            continue;
        }
        restarts |= status.restarts;
        worst = status.level > worst.level ? status : worst;
        if (s->had_processes != s->unit.has_processes) {
            unit_step_poll_soon(x);
        }
    }
    worst.restarts = restarts;
    return worst;
}

static void report(const struct unit_step *x, const struct unit_health_status *v, bool is_started)
{
    struct unit_hold_state *h = &x->a->hold;

    if (v->level == UNIT_HEALTH_WAS_STOPPED) {
        installation_record_stop(&x->a->installation);
    }
    if (v->level > UNIT_HEALTH_AILS) {
        struct unit_report *failed = FAIL(x, "%s", v->why);

        failed->was_stopped = v->level == UNIT_HEALTH_WAS_STOPPED;
        failed->cause = v->cause;
    } else if (h->is_up || is_started) {
        struct unit_report *up = unit_step_report(x, UNIT_REPORT_UP, "%s", v->why);

        up->restarts = v->restarts && h->is_up;
        up->cause = v->cause;
        if (v->restarts && h->is_up && x->a->has_new_poll &&
            !unit_step_has_action(x, UNIT_ACTION_REPORT)) {
            unit_step_add_action(x, UNIT_ACTION_REPORT);
        }
        h->is_up = true;
    }
}

/* Reports the units' status while the lock is paused. No failure ends the claim then, but raftd
 * gets its reason, so that no view says that the service works. */
static void report_in_pause(const struct unit_step *x)
{
    x->a->hold.is_up = true;
    const struct unit_health_status status = evaluate_units(x);

    unit_step_report(x, UNIT_REPORT_UP, "%s", status.why)->is_paused = true;
}

/* Does a holder's work after each event: starts the units, and reports their status. A systemd that
 * does not answer is no failure while the services have processes, because they may well work, and
 * could not be stopped. */
void hold_work(const struct unit_step *x)
{
    struct unit_machine *a = x->a;

    if (!a->hold.has_failed && a->hold.failure[0] && a->is_fresh) {
        evaluate_failed_start(x);
    }
    if (!a->hold.has_failed) {
        check_start_timeout(x);
    }
    if (a->hold.has_failed) {
        return;
    }
    if (a->has_new_poll && a->hold.has_reset && !a->hold.is_paused) {
        find_skipped_starts(x);
    }
    const bool is_started = start_next(x);
    if (a->hold.is_paused) {
        if (a->group.is_open && a->action != UNIT_ACTION_OPEN_GATES) {
            report_in_pause(x);
        }
    } else if (!a->hold.has_failed &&
               (a->hold.is_up || (a->is_fresh && a->group.is_open && a->hold.has_reset))) {
        const struct unit_health_status status = evaluate_units(x);

        report(x, &status, is_started);
    }
    if (a->hold.is_up && !a->hold.has_failed) {
        (void)discovery_update_gates(x);
    }
}
