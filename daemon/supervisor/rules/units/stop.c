/* stop.c - stops the units, and proves that they are down (U4, U5, U6). A *round* asks each unit
 * that is left to stop, and ends with a poll. */
#include <string.h>

#include "base/check.h"
#include "base/shell.h"
#include "supervisor/rules/units/order.h"
#include "supervisor/rules/units/unit_step.h"

enum {
    LEFTOVERS_MS = 2000, /* for processes that a stopped service has left */
    HANDLERS_MS = 10000, /* for a unit of OnFailure= to send its message */
    SET_UP_MS = 5000,    /* for a start that only ExecStop= can undo */
    USERS_MS = 500,      /* from SIGTERM to SIGKILL for the processes that keep a mount busy */
    STUCK_MS = 1000,     /* of rounds without a proof. After that, the stop still goes on */
};

static void begin_round(const struct unit_step *x)
{
    x->machine->stop.is_round_evaluated = false;
    UNIT_GROUP_EACH (x->group, s) {
        s->stop_sent_at = 0;
        s->has_failed_to_unmount = false;
    }
}

void stop_begin(const struct unit_step *x, mono_ms kill_at, bool is_requested)
{
    unit_step_enter_phase(x, UNIT_PHASE_STOPPING);
    x->machine->stop = (struct unit_stop_state){.is_requested = is_requested, .kill_at = kill_at};
    begin_round(x);
    unit_step_add_action(x, UNIT_ACTION_CLOSE_GATES);
}

/* ---- What is left ---- */

static bool is_not_yet_down(const struct unit_group *t, const struct unit_slot *s)
{
    const struct unit *u = &s->unit;

    (void)t;
    return s->is_guarded && (s->may_have_started || !unit_is_down(u) || u->has_processes ||
                             unit_has_failed_to_stop(u));
}

static bool needs_stop_command(const struct unit_group *t, const struct unit_slot *s)
{
    return is_not_yet_down(t, s) && !s->stop_sent_at;
}

static bool is_non_handler_to_stop(const struct unit_group *t, const struct unit_slot *s)
{
    return needs_stop_command(t, s) && !s->is_failure_handler;
}

/* Returns the first unit in the stop order that is not down yet, or NULL. */
static struct unit_slot *find_unit_not_down(const struct unit_step *x)
{
    return order_pick_next_to_stop(x->group, is_not_yet_down);
}

/* ---- A round ---- */

static void report_progress(const struct unit_step *x, enum unit_report_type news, const char *id,
                            const char *what)
{
    if (x->machine->stop.is_requested) {
        (void)unit_step_report(x, news, "%s%s", id, what);
    } else {
        const char *rest = news == UNIT_REPORT_STOPPING ? " is being stopped" : what;

        unit_step_report(x, UNIT_REPORT_UNFIT, "%s%s", id, rest)->is_stuck =
            news == UNIT_REPORT_STUCK;
    }
}

/* Returns true while the stop has to wait for processes that a stopped service has left behind, and
 * kills them after a delay. They would keep a mount busy. */
static bool awaits_leftover_processes(const struct unit_step *x)
{
    bool waits = false, kills = false;

    UNIT_GROUP_EACH (x->group, s) {
        const bool is_awaited = s->stop_sent_at && s->unit.has_processes &&
                                x->now < s->stop_sent_at + 2 * (mono_ms)LEFTOVERS_MS;

        s->is_action_target = is_awaited && x->now >= s->stop_sent_at + LEFTOVERS_MS;
        kills |= s->is_action_target;
        waits |= is_awaited;
    }
    if (kills &&
        (x->now >= x->machine->stop.next_kill_at || unit_step_has_action(x, UNIT_ACTION_KILL))) {
        x->machine->stop.next_kill_at = x->now + SWEEP_MS;
        unit_step_add_action(x, UNIT_ACTION_KILL_PICKED);
    }
    return waits;
}

/* Returns true while the stop waits, for a limited time, for a oneshot service to finish starting.
 * systemd runs no ExecStop= if it interrupts the start. */
static bool awaits_oneshot_start(const struct unit_step *x)
{
    UNIT_GROUP_EACH (x->group, s) {
        const struct unit *u = &s->unit;

        if (s->is_guarded && unit_needs_stop_command(u) &&
            (s->may_have_started || strcmp(u->active_state, "activating") == 0)) {
            return x->now <
                   mono_earlier(x->machine->phase_began_at + SET_UP_MS, x->machine->stop.kill_at);
        }
    }
    return false;
}

static bool lets_failure_handlers_run(const struct unit_step *x)
{
    const struct unit_stop_state *p = &x->machine->stop;

    return p->is_requested && x->now < p->kill_at && !p->are_all_gates_closed;
}

/* Returns true if the remaining units have to wait for the next round, because a mount above them
 * is busy. The stop of a barrier, or of a link to the disk, would then fail or do harm. There is no
 * wait if the lock is being lost (U4). */
static bool awaits_busy_mount(const struct unit_step *x)
{
    UNIT_GROUP_EACH (x->group, s) {
        if (s->has_failed_to_unmount && s->prerequisite_mask && is_not_yet_down(x->group, s)) {
            return x->now < x->machine->stop.kill_at;
        }
    }
    return false;
}

/* Begins to stop the next units. Returns false if all were asked to stop in this round, or if the
 * others have to wait. */
static bool stop_next_units(const struct unit_step *x)
{
    if (awaits_busy_mount(x)) {
        return false;
    }
    const struct unit_slot *first = order_pick_next_to_stop(
        x->group, lets_failure_handlers_run(x) ? is_non_handler_to_stop : needs_stop_command);

    if (first && !x->machine->stop.is_stuck) {
        report_progress(x, UNIT_REPORT_STOPPING, first->unit.id, " has not stopped");
    }
    if (first && first->is_failure_handler && x->machine->stop.handlers_deadline &&
        !x->machine->stop.not_stopping_since) {
        UNIT_STEP_WARN(x, "%s has not ended by itself, so it is stopped", first->unit.id);
    }
    if (first) {
        unit_step_begin_action(x, UNIT_ACTION_STOP);
    }
    return first;
}

void stop_handle_result(const struct unit_step *x, enum unit_action action)
{
    if (action == UNIT_ACTION_STOP) {
        const struct retry pace = x->machine->poll_schedule;

        UNIT_GROUP_EACH (x->group, s) {
            s->stop_sent_at = s->is_action_target ? x->now : s->stop_sent_at;
            s->has_failed_to_unmount |=
                s->is_action_target && x->event->has_failed && unit_has_suffix(&s->unit, ".mount");
        }
        unit_step_discard_poll(x);
        x->machine->poll_schedule.last_delay_ms = pace.last_delay_ms;
    } else {
        STEP_PRINT(x->machine->stop.mount_user_names, "%s", x->event->output);
    }
    if (action == UNIT_ACTION_KILL_USERS && x->event->output[0] && !x->machine->stop.is_stuck) {
        unit_step_poll_soon(x);
    }
}

/* ---- The end of a round ---- */

static bool update_stuck_state(const struct unit_step *x)
{
    struct unit_stop_state *p = &x->machine->stop;

    p->not_stopping_since = p->not_stopping_since ? p->not_stopping_since : x->now;
    p->is_stuck = x->now >= p->not_stopping_since + STUCK_MS +
                                (x->machine->settings.kills_mount_users ? 4 * USERS_MS : 0);
    return p->is_stuck;
}

static void report_stuck(const struct unit_step *x, const struct unit *u)
{
    const struct unit_stop_state *p = &x->machine->stop;
    char why[UNIT_WHY_SIZE];

    if (unit_has_failed_to_stop(u)) {
        STEP_PRINT(why, FAILED_TO_STOP, u->id, shell_quote_operand(u->id).text);
    } else if (p->busy_mount && u == &p->busy_mount->unit && p->mount_user_names[0]) {
        STEP_PRINT(why, "%s is %s, and is used by %s", u->id, u->active_state, p->mount_user_names);
    } else {
        STEP_PRINT(why, "%s is %s%s", u->id, u->active_state,
                   u->has_processes ? ", and has processes"
                   : u->job[0]      ? ", and has a job"
                                    : "");
    }
    report_progress(x, UNIT_REPORT_STUCK, why, "");
}

static void handle_busy_mount(const struct unit_step *x, const struct unit_slot *mount)
{
    struct unit_stop_state *p = &x->machine->stop;

    if (p->busy_mount != mount) {
        p->busy_mount = mount;
        p->mount_busy_since = x->now;
        p->mount_user_names[0] = 0;
    }
    const bool kills = x->now >= mono_earlier(p->mount_busy_since + USERS_MS, p->kill_at);

    unit_step_select_one_unit(x, mount);
    if (!x->machine->settings.kills_mount_users || (!kills && p->mount_user_names[0])) {
        unit_step_begin_action(x, UNIT_ACTION_NAME_USERS);
    } else {
        unit_step_begin_action(x, kills ? UNIT_ACTION_KILL_USERS : UNIT_ACTION_END_USERS);
    }
}

static void confirm_all_down(const struct unit_step *x)
{
    struct unit_machine *a = x->machine;

    rd_assert(a->is_poll_current && !find_unit_not_down(x) &&
              a->stop.are_all_gates_closed); /* U6 */
    unit_step_add_action(x, UNIT_ACTION_FORGET_CGROUPS);
    if (a->stop.is_requested) {
        (void)unit_step_report(x, UNIT_REPORT_DOWN, "%s", "");
    }
    a->group.may_have_running_units = false;
    a->discovery.listed_cgroups_hash = 0;
    unit_step_enter_phase(x, UNIT_PHASE_STANDBY);
}

/* Closes all gates, and returns true if the stop can be proven without another poll. That is not so
 * if there are handler units, because one may have started until now. */
static bool close_all_gates(const struct unit_step *x)
{
    bool has_handlers = false;

    UNIT_GROUP_EACH (x->group, s) {
        has_handlers |= s->is_failure_handler;
    }
    x->machine->stop.are_all_gates_closed = true;
    unit_step_add_action(x, UNIT_ACTION_SEAL);
    if (has_handlers) {
        unit_step_discard_poll(x);
    }
    return !has_handlers;
}

static bool is_non_handler_still_up(const struct unit_group *t, const struct unit_slot *s)
{
    return is_not_yet_down(t, s) && !s->is_failure_handler;
}

static void evaluate_round(const struct unit_step *x)
{
    struct unit_stop_state *p = &x->machine->stop;
    const struct unit_slot *work = order_pick_next_to_stop(x->group, is_non_handler_still_up);

    if (!work && !p->are_all_gates_closed) {
        p->handlers_deadline = p->handlers_deadline ? p->handlers_deadline : x->now + HANDLERS_MS;
        if ((find_unit_not_down(x) && lets_failure_handlers_run(x) &&
             x->now < p->handlers_deadline) ||
            !close_all_gates(x)) {
            return;
        }
    }
    const struct unit_slot *left = find_unit_not_down(x);
    if (!left) {
        confirm_all_down(x);
        return;
    }
    p->is_round_evaluated = true;
    if (update_stuck_state(x)) {
        report_stuck(x, &left->unit);
    }
    if (unit_has_suffix(&left->unit, ".mount") && left->stop_sent_at) {
        handle_busy_mount(x, left);
    }
}

void stop_advance(const struct unit_step *x)
{
    struct unit_machine *a = x->machine;
    struct unit_stop_state *p = &a->stop;

    discovery_list_cgroups(x);
    if (x->now >= mono_later(p->kill_at, p->next_kill_at)) {
        p->next_kill_at = x->now + SWEEP_MS;
        unit_step_add_action(x, UNIT_ACTION_KILL);
    }
    if (x->event->type == UNIT_EVENT_POLLED && a->poll_error[0] && update_stuck_state(x)) {
        report_progress(x, UNIT_REPORT_STUCK, a->poll_error, "");
    }
    if (p->is_round_evaluated && a->has_new_poll) {
        begin_round(x);
    }
    UNIT_GROUP_EACH (x->group, s) {
        if (s->had_processes != s->unit.has_processes) {
            unit_step_poll_soon(x);
        }
    }
    if (!p->is_round_evaluated && !a->running_action && !awaits_oneshot_start(x) &&
        !awaits_leftover_processes(x) && !stop_next_units(x) && discovery_find_companions(x)) {
        evaluate_round(x);
    }
}

mono_ms stop_next_step_at(const struct unit_machine *a, mono_ms now)
{
    const struct unit_stop_state *p = &a->stop;
    mono_ms due = mono_later(p->kill_at, p->next_kill_at);

    UNIT_GROUP_EACH (&a->group, s) {
        if (s->stop_sent_at && s->unit.has_processes &&
            now < s->stop_sent_at + 2 * (mono_ms)LEFTOVERS_MS) {
            due = mono_earlier(due, mono_later(s->stop_sent_at + LEFTOVERS_MS, now + SWEEP_MS));
        }
    }
    return mono_earlier(due, p->handlers_deadline > now ? p->handlers_deadline : UINT64_MAX);
}
