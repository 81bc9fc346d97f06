/* hold.c - the units on a holder: their start, and whether they work (U3, U9, U12 to U16). */
#include "base/human.h"
#include "supervisor/rules/units/needs.h"
#include "supervisor/rules/units/order.h"
#include "supervisor/rules/units/unit_step.h"

enum { ATTEMPTS_MAX = 5 };

void hold_begin(const struct unit_step *x)
{
    unit_step_enter_phase(x, UNIT_PHASE_HOLDING);
    x->machine->hold = (struct unit_hold_state){.is_paused = x->event->is_paused};
    x->group->may_have_running_units = false;
    UNIT_GROUP_EACH (x->group, s) {
        s->is_started = s->has_run = s->needs_start_retry = false;
    }
}

/* Handles the start or end of a pause of the lock. After a pause the start begins anew, except that
 * the gate is already open, and jobs count as started. A failure from before the pause remains. */
void hold_apply_pause_change(const struct unit_step *x)
{
    struct unit_machine *a = x->machine;

    if (a->phase != UNIT_PHASE_HOLDING || a->hold.has_failed) {
        return;
    }
    a->last_report = (struct unit_report){.type = UNIT_REPORT_UNFIT};
    a->hold.is_paused = x->event->is_paused;
    if (a->hold.is_paused) {
        /* a failure that is not evaluated yet counts as part of the pause */
        a->hold.start_error[0] = 0;
        return;
    }
    a->hold = (struct unit_hold_state){0};
    a->phase_began_at = x->now;
    UNIT_GROUP_EACH (x->group, s) {
        s->is_started &= unit_is_oneshot_job(&s->unit);
        s->has_run = s->needs_start_retry = false;
    }
    discovery_restart(x, false);
    unit_step_discard_poll(x);
}

#define FAIL(x, ...)                                                                               \
    ((x)->machine->hold.has_failed = true, unit_step_report(x, UNIT_REPORT_FAILED, __VA_ARGS__))

/* ---- The start ---- */

static void mark_picked_units_started(const struct unit_step *x)
{
    x->machine->hold.failed_start_count = 0;
    UNIT_GROUP_EACH (x->group, s) {
        s->is_started |= s->is_action_target;
        s->has_run |= s->is_action_target;
    }
}

/* Flags the units whose start has to be repeated: those that are down, and need a daemon that has
 * restarted since they last ran. Their gate may have skipped their start, and systemd soon forgets
 * why a unit is down (U16). */
static void find_skipped_starts(const struct unit_step *x)
{
    UNIT_GROUP_EACH (x->group, s) {
        const struct unit *u = &s->unit;
        const uint64_t runs = needs_hash_invocation_ids(x->group, s);

        s->needs_start_retry &= !s->is_started;
        if (unit_is_active(u) || unit_awaits_restart(u)) {
            s->has_run = true;
            s->prerequisite_runs_hash = runs;
        } else if (s->has_run && unit_is_down(u) && !s->may_have_started) {
            s->has_run = false;
            s->needs_start_retry = (!runs || runs != s->prerequisite_runs_hash) &&
                                   !unit_has_failed(u) && !unit_is_oneshot_job(u) &&
                                   !needs_is_started_on_demand(x->group, s);
            s->is_started &= !s->needs_start_retry;
        }
    }
}

/* Returns true if a picked unit has to wait for a daemon that it needs. The first start of a named
 * unit does not wait for a poll, because a second start does no harm. */
static bool awaits_required_daemons(const struct unit_group *t)
{
    UNIT_GROUP_EACH (t, s) {
        if (s->is_action_target && (s->needs_start_retry || !unit_group_is_configured(t, s)) &&
            !needs_hash_invocation_ids(t, s)) {
            return true;
        }
    }
    return false;
}

/* Records the result of `systemctl start`. A failure is evaluated only after the next poll. */
static void record_start_result(const struct unit_step *x)
{
    struct unit_hold_state *h = &x->machine->hold;
    /* the start is not from before a pause */
    const bool is_awaited = h->has_reset_failed_units && !h->is_paused;

    UNIT_GROUP_EACH (x->group, s) {
        s->may_have_started |= s->is_action_target;
    }
    if (is_awaited && x->event->has_failed) {
        h->failed_start_count++;
        h->has_start_failed_fast = x->now < h->last_start_attempt_at + SILENCE_MS;
        unit_step_explain_error(x, "start", h->start_error);
    } else if (is_awaited) {
        mark_picked_units_started(x);
    }
    unit_step_discard_poll(x);
}

/* Returns true if a failed start of this unit should be repeated. systemctl also fails if it only
 * loses its connection to systemd, as in a daemon-reexec. The job then continues, or systemd has
 * never got it. In the second case the unit is inactive, as it is after a failed dependency. So
 * that start is repeated only once, and only if it took little time. */
static bool should_retry_start(const struct unit_hold_state *h, const struct unit *u)
{
    if (unit_has_failed(u) || unit_awaits_restart(u) || unit_is_stopping(u)) {
        return false;
    }
    return unit_is_down(u) ? h->failed_start_count == 1 && h->has_start_failed_fast
                           : h->failed_start_count < ATTEMPTS_MAX;
}

/* Decides after a failed start whether to retry or give up. Only a named unit fails the holder; a
 * companion may fail, as it may at a boot. */
static void evaluate_failed_start(const struct unit_step *x)
{
    struct unit_hold_state *h = &x->machine->hold;

    UNIT_GROUP_EACH (x->group, s) {
        if (s->is_action_target && !should_retry_start(h, &s->unit)) {
            mark_picked_units_started(x);
            if (unit_group_is_configured(x->group, s)) {
                FAIL(x, "%s", h->start_error)->cause =
                    unit_failure_cause(&s->unit, CAUSE_UNIT_FAILED);
            }
        }
    }
    h->start_error[0] = 0;
}

void hold_handle_result(const struct unit_step *x, enum unit_action action)
{
    if (action == UNIT_ACTION_START || action == UNIT_ACTION_LAUNCH) {
        record_start_result(x);
    } else if (action != UNIT_ACTION_RESET_FAILED && x->event->has_failed) {
        (void)FAIL(x, "%s", x->event->output);
    }
}

/* Begins `systemctl reset-failed` for the failed units, because a unit may have reached its limit
 * of starts. */
static void reset_failed_units(const struct unit_step *x)
{
    bool has_any = false;

    UNIT_GROUP_EACH (x->group, s) {
        s->is_action_target = s->is_guarded && unit_has_failed(&s->unit);
        has_any |= s->is_action_target;
        unit_health_begin(&s->health, &s->unit);
    }
    x->machine->hold.has_reset_failed_units = true;
    if (has_any) {
        unit_step_begin_action(x, UNIT_ACTION_RESET_FAILED);
    }
}

/* Takes the next step of the start, and returns true when all units were started. The gate opens
 * only after systemd has answered, because a systemd that hangs could not prove a stop. */
static bool start_next_units(const struct unit_step *x)
{
    struct unit_machine *a = x->machine;

    discovery_list_cgroups(x);
    if (a->running_action ||
        (!a->is_poll_current && (!a->group.may_have_running_units ||
                                 !a->hold.has_reset_failed_units || a->hold.failed_start_count))) {
        return false;
    }
    if (!a->hold.has_reset_failed_units) {
        reset_failed_units(x);
    }
    if (!a->running_action && !a->group.may_have_running_units) {
        a->group.may_have_running_units = true;
        unit_step_begin_action(x, UNIT_ACTION_OPEN_GATES);
    }
    const struct unit_slot *first = a->running_action || a->hold.is_paused
                                        ? NULL
                                        : order_pick_next_to_start(x->group, a->hold.is_up);
    char why[UNIT_WHY_SIZE];
    if (first && awaits_required_daemons(x->group)) {
        return false;
    }
    if (first && !unit_is_active(&first->unit) &&
        installation_blocks_start(&a->installation, x->now, why)) {
        FAIL(x, "%s", why)->was_stopped = true;
        return false;
    }
    if (first) {
        const bool is_awaited = unit_group_is_configured(x->group, first) ||
                                unit_has_suffix(&first->unit, ".socket") ||
                                unit_has_suffix(&first->unit, ".automount");

        UNIT_GROUP_EACH (x->group, s) {
            s->may_have_started |= s->is_action_target;
            s->prerequisite_runs_hash = s->is_action_target ? needs_hash_invocation_ids(x->group, s)
                                                            : s->prerequisite_runs_hash;
        }
        a->hold.last_start_attempt_at = x->now;
        unit_step_begin_action(x, is_awaited ? UNIT_ACTION_START : UNIT_ACTION_LAUNCH);
    }
    return !a->running_action;
}

static void check_start_timeout(const struct unit_step *x)
{
    const struct unit_machine *a = x->machine;
    const uint64_t limit_ms = a->settings.start_timeout_ms;
    const struct unit_slot *late = x->group->slots;

    while (late->is_started && unit_group_is_configured(x->group, late + 1)) {
        late++;
    }
    if (!a->group.may_have_running_units && x->now >= a->phase_began_at + unit_poll_timeout_ms(a)) {
        (void)FAIL(x, "%s", a->poll_error[0] ? a->poll_error : UNIT_WHY_NO_ANSWER);
    } else if (!a->hold.is_up && !a->hold.is_paused && limit_ms &&
               x->now >= a->phase_began_at + limit_ms) {
        FAIL(x, "%s has not started within %s (see --check-start)", late->unit.id,
             human_duration_text(limit_ms).text)
            ->cause = unit_timeout_cause(&late->unit, limit_ms);
    }
}

/* ---- Whether the units work ---- */

/* Returns true if `s` is a daemon that is part of a named unit without a process of its own, such
 * as postgresql.service. Such a unit works only if its parts do: the services that end with it, and
 * that it starts or that are enabled as PartOf= it. */
static bool is_part_of_umbrella_unit(const struct unit_group *t, const struct unit_slot *s,
                                     bool is_paused)
{
    UNIT_GROUP_EACH (t, whole) {
        const unsigned relations = unit_group_relation(t, s, whole);
        const bool is_started = unit_group_relation(t, whole, s) & RELATION_STARTS ||
                                (s->is_started && !(relations & RELATION_STARTS));

        if (unit_group_is_configured(t, whole) && unit_is_remaining_oneshot(&whole->unit) &&
            (whole->is_started || is_paused) && is_started && relations & RELATION_ENDS_WITH) {
            return unit_is_daemon(&s->unit);
        }
    }
    return false;
}

bool hold_monitors_companion(const struct unit_group *t, const struct unit_slot *companion)
{
    return is_part_of_umbrella_unit(t, companion, false) ||
           unit_group_is_triggered(t, companion, "");
}

/* Returns true if an active socket, automount or named trigger starts the unit on demand. Its
 * clients then do not notice whether it is running. */
static bool is_on_demand(const struct unit_group *t, const struct unit_slot *s)
{
    UNIT_GROUP_EACH (t, trigger) {
        const struct unit *u = &trigger->unit;

        if (trigger->is_guarded && unit_group_relation(t, trigger, s) & RELATION_TRIGGERS &&
            unit_is_active(u) &&
            (unit_group_is_configured(t, trigger) || unit_has_suffix(u, ".socket") ||
             unit_has_suffix(u, ".automount"))) {
            return true;
        }
    }
    return false;
}

/* Returns true if the holder's health depends on this unit now. It never depends on a job, which
 * may fail, and runs again at its next time. */
static bool is_health_monitored(const struct unit_step *x, const struct unit_slot *s)
{
    const struct unit_group *t = x->group;
    const bool is_paused = x->machine->hold.is_paused;

    if (!s->is_guarded || s->is_transient || unit_is_oneshot_job(&s->unit) ||
        unit_group_is_triggered(t, s, ".timer")) {
        return false;
    }
    if (unit_group_is_configured(
            t, s)) { /* with RestartMode=direct, its start continues across a crash */
        return (s->is_started && !s->needs_start_retry) || is_paused ||
               (s->is_action_target && x->machine->running_action == UNIT_ACTION_START &&
                !s->may_have_started && !unit_is_down(&s->unit));
    }
    return !s->needs_start_retry && (is_part_of_umbrella_unit(t, s, is_paused) ||
                                     (x->machine->hold.is_up && hold_monitors_companion(t, s)));
}

/* Evaluates all watched units, and returns the worst status. Only a unit's state shows whether it
 * works, because a start with a false condition also succeeds. */
static struct unit_health_status evaluate_units(const struct unit_step *x)
{
    struct unit_health_status worst = {0}, status;
    bool restarts = false;

    UNIT_GROUP_EACH (x->group, s) {
        const struct unit_health_rules rules = {
            .start_timeout_ms = x->machine->settings.start_timeout_ms,
            .stop_timeout_ms = x->machine->settings.grace_ms,
            .last_polled_at = x->machine->last_good_poll_at,
            .is_on_demand = is_on_demand(x->group, s),
            .is_optional = !unit_group_is_configured(x->group, s)};

        if (is_health_monitored(x, s)) {
            unit_health_evaluate(&s->health, &s->unit, &rules, x->now, &status);
        } else if (s->needs_start_retry && (unit_group_is_configured(x->group, s) ||
                                            hold_monitors_companion(x->group, s))) {
            status = (struct unit_health_status){.level = UNIT_HEALTH_AILS, .is_restarting = true};
            STEP_PRINT(status.why, "%s is starting", s->unit.id);
        } else {
            continue;
        }
        restarts |= status.is_restarting;
        worst = status.level > worst.level ? status : worst;
        if (s->had_processes != s->unit.has_processes) {
            unit_step_poll_soon(x);
        }
    }
    worst.is_restarting = restarts;
    return worst;
}

static void report_units_health(const struct unit_step *x, const struct unit_health_status *v,
                                bool is_started)
{
    struct unit_hold_state *h = &x->machine->hold;

    if (v->level == UNIT_HEALTH_WAS_STOPPED) {
        installation_note_unit_stop(&x->machine->installation);
    }
    if (v->level > UNIT_HEALTH_AILS) {
        struct unit_report *failed = FAIL(x, "%s", v->why);

        failed->was_stopped = v->level == UNIT_HEALTH_WAS_STOPPED;
        failed->cause = v->cause;
    } else if (h->is_up || is_started) {
        struct unit_report *up = unit_step_report(x, UNIT_REPORT_UP, "%s", v->why);

        up->is_restarting = v->is_restarting && h->is_up;
        up->cause = v->cause;
        const uint64_t stop_timeout_ms = unit_group_stop_timeout_ms(x->group, 0);
        const bool has_news = (v->is_restarting && h->is_up && x->machine->has_new_poll) ||
                              stop_timeout_ms != h->stop_timeout_ms;

        h->stop_timeout_ms = stop_timeout_ms;
        if (has_news && !unit_step_has_action(x, UNIT_ACTION_REPORT)) {
            unit_step_add_action(x, UNIT_ACTION_REPORT);
        }
        h->is_up = true;
    }
}

/* Reports the units' status while the lock is paused. No failure ends the claim then, but raftd
 * gets its reason, so that no view says that the service works. */
static void report_in_pause(const struct unit_step *x)
{
    x->machine->hold.is_up = true;
    const struct unit_health_status status = evaluate_units(x);

    unit_step_report(x, UNIT_REPORT_UP, "%s", status.why)->is_paused = true;
}

/* Does a holder's work after each event: starts the units, and reports their status. A systemd that
 * does not answer is no failure while the services have processes, because they may well work, and
 * could not be stopped. */
void hold_start_and_monitor_units(const struct unit_step *x)
{
    struct unit_machine *a = x->machine;

    if (!a->hold.has_failed && a->hold.start_error[0] && a->is_poll_current) {
        evaluate_failed_start(x);
    }
    if (!a->hold.has_failed) {
        check_start_timeout(x);
    }
    if (a->hold.has_failed) {
        return;
    }
    if (a->has_new_poll && a->hold.has_reset_failed_units && !a->hold.is_paused) {
        find_skipped_starts(x);
    }
    const bool is_started = start_next_units(x);
    if (a->hold.is_paused) {
        if (a->group.may_have_running_units && a->running_action != UNIT_ACTION_OPEN_GATES) {
            report_in_pause(x);
        }
    } else if (!a->hold.has_failed &&
               (a->hold.is_up || (a->is_poll_current && a->group.may_have_running_units &&
                                  a->hold.has_reset_failed_units))) {
        const struct unit_health_status status = evaluate_units(x);

        report_units_health(x, &status, is_started);
    }
    if (a->hold.is_up && !a->hold.has_failed) {
        (void)discovery_update_gates(x);
    }
}
