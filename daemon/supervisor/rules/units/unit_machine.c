/* unit_machine.c - a step first handles its event, then does the work of the phase, and then polls
 * systemd if that is due. */
#include "supervisor/rules/units/unit_machine.h"

#include <string.h>

#include "base/check.h"
#include "supervisor/rules/units/unit_step.h"

enum {
    DISCOVERY_MS = 30000,

    TICK_MS = 250, /* how often a holder checks its time limits */
};

void unit_machine_init(struct unit_machine *a, const struct unit_machine_settings *settings,
                       bool has_leftovers)
{
    a->settings = *settings;
    a->last_report.type = UNIT_REPORT_UNFIT;
    a->group.may_have_running_units = has_leftovers;
    /* U8: leftovers are killed at once */
    a->phase = has_leftovers ? UNIT_PHASE_STOPPING : UNIT_PHASE_STANDBY;
}

void unit_machine_configure(struct unit_machine *a, const struct unit_machine_settings *settings)
{
    a->settings = *settings;
}

/* ---- Events ---- */

/* Handles a command from raftctl to start, stop or kill the units. If the gate has not opened since
 * the units were last proven down, a stop is confirmed at once. */
static void on_command(const struct unit_step *x)
{
    const enum unit_machine_command command = x->event->command;

    rd_assert(command != UNIT_COMMAND_WAIT);
    x->machine->last_report = (struct unit_report){.type = UNIT_REPORT_UNFIT};
    if (command == UNIT_COMMAND_START) {
        hold_begin(x);
    } else if (x->group->may_have_running_units || !unit_group_is_all_inactive(x->group)) {
        stop_begin(x, command == UNIT_COMMAND_KILL ? 0 : UINT64_MAX, true);
    } else {
        unit_step_add_action(x, UNIT_ACTION_SEAL);
        unit_step_add_action(x, UNIT_ACTION_FORGET_CGROUPS);
        x->machine->discovery.listed_cgroups_hash = 0;
        (void)unit_step_report(x, UNIT_REPORT_DOWN, "%s", "");
        unit_step_enter_phase(x, UNIT_PHASE_STANDBY);
    }
}

static void on_polled(const struct unit_step *x)
{
    struct unit_machine *a = x->machine;

    if (!a->is_polling) {
        return;
    }
    const struct unit_slot *missing =
        x->event->has_failed ? NULL : unit_group_parse_poll(x->group, x->event->output);
    a->is_polling = false;
    a->poll_error[0] = 0;
    if (!x->event->has_failed) {
        a->poll_durations_ms[1] = a->poll_durations_ms[0];
        a->poll_durations_ms[0] = x->now - a->poll_started_at;
    }
    (void)retry_later(&a->poll_schedule, x->now,
                      a->phase == UNIT_PHASE_STANDBY ? unit_poll_interval_ms(a) : POLL_MS_MIN,
                      a->phase == UNIT_PHASE_STOPPING ? POLL_MS : unit_poll_interval_ms(a));
    if (missing) {
        STEP_PRINT(a->poll_error, "systemctl show says nothing about %s", missing->name);
    } else if (x->event->has_failed) {
        unit_step_explain_error(x, "show", a->poll_error);
    } else {
        a->has_poll_just_ended = true;
        a->last_good_poll_at = a->poll_started_at;
        a->discovery_rounds = unit_group_is_fully_polled(x->group) ? 0 : a->discovery_rounds + 1;
    }
}

static void on_action_finished(const struct unit_step *x)
{
    const enum unit_action action = x->machine->running_action;

    x->machine->running_action = UNIT_ACTION_NONE;
    if (action == UNIT_ACTION_NONE) { /* the action was abandoned */
        return;
    }
    if (action <= UNIT_ACTION_RELOAD) {
        discovery_handle_result(x, action);
    } else if (x->machine->phase == UNIT_PHASE_HOLDING) {
        hold_handle_result(x, action);
    } else {
        stop_handle_result(x, action);
    }
}

static void on_reloaded(const struct unit_step *x)
{
    discovery_restart(x, true);
}

/* Reports a failure and stops the units, after the gates were closed without a command. raftctl may
 * be frozen, and the guardian kills the services, but cannot stop a mount (U5). */
static void on_gates_force_closed(const struct unit_step *x)
{
    rd_assert(unit_machine_is_gate_open(x->machine));
    (void)unit_step_report(x, UNIT_REPORT_FAILED, UNIT_WHY_KILLED "%s",
                           x->event->output[0] ? x->event->output : UNIT_WHY_TOO_LATE);
    stop_begin(x, 0, true);
}

static void on_timer(const struct unit_step *x)
{
    if (x->now >= x->machine->discovery.restarted_at + DISCOVERY_MS &&
        x->machine->phase != UNIT_PHASE_STOPPING && !x->machine->is_polling) {
        discovery_restart(x, false);
    }
}

/* ---- Polls ---- */

/* Returns the time of the next poll of systemd. Polls are rare while systemd starts or stops a
 * unit, because they would only slow it down. */
static mono_ms next_poll_at(const struct unit_machine *a)
{
    if (a->is_polling) {
        return UINT64_MAX;
    }
    if (a->running_action > UNIT_ACTION_RELOAD) {
        return mono_later(a->poll_schedule.at, a->poll_started_at + unit_poll_interval_ms(a));
    }
    const bool goes_on =
        !a->poll_error[0] && a->is_poll_current && a->discovery_rounds < ROUNDS_MAX;
    return goes_on && !unit_group_is_fully_polled(&a->group) ? 0 : a->poll_schedule.at;
}

/* Returns true if the next poll has to include this guarded unit. A query about a unit that is not
 * loaded costs systemd milliseconds. So a companion whose state is steady is left to the periodic
 * discovery, and to its control group. */
static bool needs_polling(const struct unit_machine *a, const struct unit_slot *s)
{
    if (a->phase == UNIT_PHASE_STOPPING || s->may_have_started || s->is_transient) {
        return true;
    }
    const bool shows_in_its_group = unit_is_daemon(&s->unit) || unit_is_oneshot_job(&s->unit);
    const bool may_be_skipped = s->has_run && s->prerequisite_mask && !s->unit.has_processes;
    return s->has_process_change ||
           (a->phase == UNIT_PHASE_HOLDING &&
            (!shows_in_its_group || may_be_skipped || hold_monitors_companion(&a->group, s)));
}

static void start_poll(const struct unit_step *x)
{
    if (x->now < next_poll_at(x->machine)) {
        return;
    }
    UNIT_GROUP_EACH (x->group, s) {
        s->is_in_poll = s->needs_poll || unit_group_is_configured(x->group, s) ||
                        (s->is_guarded && needs_polling(x->machine, s));
    }
    x->machine->is_polling = true;
    x->machine->poll_started_at = x->now;
    unit_step_add_action(x, UNIT_ACTION_POLL);
}

void unit_machine_step(struct unit_machine *a, mono_ms now, const struct unit_event *in,
                       struct unit_actions *out)
{
    static void (*const handlers[])(const struct unit_step *) = {
        [UNIT_EVENT_TIMER] = on_timer,
        [UNIT_EVENT_COMMAND] = on_command,
        [UNIT_EVENT_POLLED] = on_polled,
        [UNIT_EVENT_ACTED] = on_action_finished,
        [UNIT_EVENT_RELOADED] = on_reloaded,
        [UNIT_EVENT_SEALED] = on_gates_force_closed,
        [UNIT_EVENT_PAUSED] = hold_apply_pause_change};
    static void (*const works[])(const struct unit_step *) = {
        [UNIT_PHASE_STANDBY] = standby_enforce_and_report,
        [UNIT_PHASE_HOLDING] = hold_start_and_monitor_units,
        [UNIT_PHASE_STOPPING] = stop_advance};
    const struct unit_step x = {
        .machine = a, .group = &a->group, .now = now, .event = in, .actions = out};
    const enum unit_machine_phase phase = a->phase;

    out->count = 0;
    a->has_new_poll = a->has_poll_just_ended;
    a->is_poll_current |= a->has_poll_just_ended;
    a->has_poll_just_ended = false;
    UNIT_GROUP_EACH (x.group, s) {
        s->has_process_change |= s->had_processes != s->unit.has_processes;
    }
    if (in->package_state) {
        installation_update(&a->installation, in->package_state, now);
    }
    handlers[in->type](&x);
    if (a->has_poll_just_ended) { /* the caller has yet to inspect the control groups that systemd has named */
        return;
    }
    if (a->phase == phase) { /* otherwise a timer follows, after the report */
        works[phase](&x);
    }
    if (a->phase == phase || !out->count) {
        start_poll(&x);
    }
    UNIT_GROUP_EACH (x.group, s) {
        s->had_processes = s->unit.has_processes;
    }
}

mono_ms unit_machine_next_timer_at(const struct unit_machine *a, mono_ms now)
{
    if (a->phase == UNIT_PHASE_STOPPING) {
        return mono_earlier(next_poll_at(a), stop_next_step_at(a, now));
    }
    return mono_earlier(next_poll_at(a),
                        a->phase == UNIT_PHASE_HOLDING ? now + TICK_MS : UINT64_MAX);
}

struct host_fitness unit_report_fitness(const struct unit_report *last, mono_ms now)
{
    if (last->type == UNIT_REPORT_UNFIT && last->why[0]) {
        return (struct host_fitness){FITNESS_UNFIT, last->why,
                                     last->is_stuck ? PUBLIC_WHY_STUCK : NULL};
    }
    if (now >= last->valid_until) {
        return (struct host_fitness){.status = FITNESS_UNFIT, .why = UNIT_WHY_NO_ANSWER};
    }
    return (struct host_fitness){.status =
                                     last->type == UNIT_REPORT_FIT ? FITNESS_FIT : FITNESS_UNKNOWN};
}
