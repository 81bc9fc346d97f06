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
    a->last.news = UNIT_REPORT_UNFIT;
    a->group.is_open = has_leftovers;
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
    const enum unit_machine_command command = x->in->command;

    rd_assert(command != UNIT_COMMAND_WAIT);
    x->a->last = (struct unit_report){.news = UNIT_REPORT_UNFIT};
    if (command == UNIT_COMMAND_START) {
        hold_begin(x);
    } else if (x->t->is_open || !unit_group_is_at_rest(x->t)) {
        stop_begin(x, command == UNIT_COMMAND_KILL ? 0 : UINT64_MAX, true);
    } else {
        unit_step_add_action(x, UNIT_ACTION_SEAL);
        unit_step_add_action(x, UNIT_ACTION_FORGET_CGROUPS);
        x->a->discovery.listed = 0;
        (void)unit_step_report(x, UNIT_REPORT_DOWN, "%s", "");
        unit_step_enter_phase(x, UNIT_PHASE_STANDBY);
    }
}

static void on_polled(const struct unit_step *x)
{
    struct unit_machine *a = x->a;

    if (!a->is_polling) {
        return;
    }
    const struct unit_slot *missing = x->in->has_failed ? NULL : unit_group_read(x->t, x->in->text);
    a->is_polling = false;
    a->poll_error[0] = 0;
    if (!x->in->has_failed) {
        a->poll_ms[1] = a->poll_ms[0];
        a->poll_ms[0] = x->now - a->asked_at;
    }
    (void)retry_later(&a->start_poll, x->now,
                      a->phase == UNIT_PHASE_STANDBY ? unit_poll_interval_ms(a) : POLL_MS_MIN,
                      a->phase == UNIT_PHASE_STOPPING ? POLL_MS : unit_poll_interval_ms(a));
    if (missing) {
        STEP_PRINT(a->poll_error, "systemctl show says nothing about %s", missing->name);
    } else if (x->in->has_failed) {
        unit_step_explain_error(x, "show", a->poll_error);
    } else {
        a->has_read = true;
        a->seen_at = a->asked_at;
        a->rounds = unit_group_is_complete(x->t) ? 0 : a->rounds + 1;
    }
}

static void on_acted(const struct unit_step *x)
{
    const enum unit_action action = x->a->action;

    x->a->action = UNIT_ACTION_NONE;
    if (action == UNIT_ACTION_NONE) { /* the action was abandoned */
        return;
    }
    if (action <= UNIT_ACTION_RELOAD) {
        discovery_handle_result(x, action);
    } else if (x->a->phase == UNIT_PHASE_HOLDING) {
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
static void on_sealed(const struct unit_step *x)
{
    rd_assert(unit_machine_is_gate_open(x->a));
    (void)unit_step_report(x, UNIT_REPORT_FAILED, UNIT_WHY_KILLED "%s",
                           x->in->text[0] ? x->in->text : UNIT_WHY_TOO_LATE);
    stop_begin(x, 0, true);
}

static void on_timer(const struct unit_step *x)
{
    if (x->now >= x->a->discovery.at + DISCOVERY_MS && x->a->phase != UNIT_PHASE_STOPPING &&
        !x->a->is_polling) {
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
    if (a->action > UNIT_ACTION_RELOAD) {
        return mono_later(a->start_poll.at, a->asked_at + unit_poll_interval_ms(a));
    }
    const bool goes_on = !a->poll_error[0] && a->is_fresh && a->rounds < ROUNDS_MAX;
    return goes_on && !unit_group_is_complete(&a->group) ? 0 : a->start_poll.at;
}

/* Returns true if the next poll has to include this guarded unit. A query about a unit that is not
 * loaded costs systemd milliseconds. So a companion whose state is steady is left to the periodic
 * discovery, and to its control group. */
static bool needs_polling(const struct unit_machine *a, const struct unit_slot *s)
{
    if (a->phase == UNIT_PHASE_STOPPING || s->may_run || s->is_transient) {
        return true;
    }
    const bool shows_in_its_group = unit_is_daemon(&s->unit) || unit_is_job(&s->unit);
    const bool may_be_skipped = s->has_run && s->needs && !s->unit.has_processes;
    return s->has_process_change ||
           (a->phase == UNIT_PHASE_HOLDING &&
            (!shows_in_its_group || may_be_skipped || hold_watches(&a->group, s)));
}

static void start_poll(const struct unit_step *x)
{
    if (x->now < next_poll_at(x->a)) {
        return;
    }
    UNIT_GROUP_EACH (x->t, s) {
        s->is_in_poll = s->needs_poll || unit_group_is_named(x->t, s) ||
                        (s->is_guarded && needs_polling(x->a, s));
    }
    x->a->is_polling = true;
    x->a->asked_at = x->now;
    unit_step_add_action(x, UNIT_ACTION_POLL);
}

void unit_machine_step(struct unit_machine *a, mono_ms now, const struct unit_event *in,
                       struct unit_actions *out)
{
    static void (*const handlers[])(const struct unit_step *) = {
        [UNIT_EVENT_TIMER] = on_timer,       [UNIT_EVENT_COMMAND] = on_command,
        [UNIT_EVENT_POLLED] = on_polled,     [UNIT_EVENT_ACTED] = on_acted,
        [UNIT_EVENT_RELOADED] = on_reloaded, [UNIT_EVENT_SEALED] = on_sealed,
        [UNIT_EVENT_PAUSED] = hold_pause};
    static void (*const works[])(const struct unit_step *) = {[UNIT_PHASE_STANDBY] = standby_work,
                                                              [UNIT_PHASE_HOLDING] = hold_work,
                                                              [UNIT_PHASE_STOPPING] = stop_work};
    const struct unit_step x = {.a = a, .t = &a->group, .now = now, .in = in, .out = out};
    const enum unit_machine_phase phase = a->phase;

    out->count = 0;
    a->has_new_poll = a->has_read;
    a->is_fresh |= a->has_read;
    a->has_read = false;
    UNIT_GROUP_EACH (x.t, s) {
        s->has_process_change |= s->had_processes != s->unit.has_processes;
    }
    if (in->package_state) {
        installation_update(&a->installation, in->package_state, now);
    }
    handlers[in->type](&x);
    if (a->has_read) { /* the caller has yet to inspect the control groups that systemd has named */
        return;
    }
    if (a->phase == phase) { /* otherwise a timer follows, after the report */
        works[phase](&x);
    }
    if (a->phase == phase || !out->count) {
        start_poll(&x);
    }
    UNIT_GROUP_EACH (x.t, s) {
        s->had_processes = s->unit.has_processes;
    }
}

mono_ms unit_machine_due(const struct unit_machine *a, mono_ms now)
{
    if (a->phase == UNIT_PHASE_STOPPING) {
        return mono_earlier(next_poll_at(a), stop_due(a, now));
    }
    return mono_earlier(next_poll_at(a),
                        a->phase == UNIT_PHASE_HOLDING ? now + TICK_MS : UINT64_MAX);
}

struct fitness unit_report_fitness(const struct unit_report *last, mono_ms now)
{
    if (last->news == UNIT_REPORT_UNFIT && last->why[0]) {
        return (struct fitness){FITNESS_UNFIT, last->why, last->is_stuck ? PUBLIC_WHY_STUCK : NULL};
    }
    if (now >= last->until) {
        return (struct fitness){.status = FITNESS_UNFIT, .why = UNIT_WHY_NO_ANSWER};
    }
    return (struct fitness){.status =
                                last->news == UNIT_REPORT_FIT ? FITNESS_FIT : FITNESS_UNKNOWN};
}
