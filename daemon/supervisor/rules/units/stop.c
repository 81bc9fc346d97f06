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
    x->a->stop.is_evaluated = false;
    UNIT_GROUP_EACH (x->t, s) {
        s->stop_sent_at = 0;
        s->has_failed_to_unmount = false;
    }
}

void stop_begin(const struct unit_step *x, mono_ms kill_at, bool is_requested)
{
    unit_step_enter_phase(x, UNIT_PHASE_STOPPING);
    x->a->stop = (struct unit_stop_state){.is_requested = is_requested, .kill_at = kill_at};
    begin_round(x);
    unit_step_add_action(x, UNIT_ACTION_CLOSE_GATES);
}

/* ---- What is left ---- */

static bool is_left(const struct unit_group *t, const struct unit_slot *s)
{
    const struct unit *u = &s->unit;

    (void)t;
    return s->is_guarded &&
           (s->may_run || !unit_is_down(u) || u->has_processes || unit_has_failed_to_stop(u));
}

static bool needs_stop_command(const struct unit_group *t, const struct unit_slot *s)
{
    return is_left(t, s) && !s->stop_sent_at;
}

static bool is_work_to_stop(const struct unit_group *t, const struct unit_slot *s)
{
    return needs_stop_command(t, s) && !s->is_handler;
}

/* Returns the first unit in the stop order that is not down yet, or NULL. */
static struct unit_slot *find_left(const struct unit_step *x)
{
    return order_pick_stop(x->t, is_left);
}

/* ---- A round ---- */

static void report_progress(const struct unit_step *x, enum unit_report_type news, const char *id,
                            const char *what)
{
    if (x->a->stop.is_requested) {
        (void)unit_step_report(x, news, "%s%s", id, what);
    } else {
        const char *rest = news == UNIT_REPORT_STOPPING ? " is being stopped" : what;

        unit_step_report(x, UNIT_REPORT_UNFIT, "%s%s", id, rest)->is_stuck =
            news == UNIT_REPORT_STUCK;
    }
}

/* Returns true while the stop has to wait for processes that a stopped service has left behind, and
 * kills them after a delay. They would keep a mount busy. */
static bool awaits_leftovers(const struct unit_step *x)
{
    bool waits = false, kills = false;

    UNIT_GROUP_EACH (x->t, s) {
        const bool is_awaited = s->stop_sent_at && s->unit.has_processes &&
                                x->now < s->stop_sent_at + 2 * (mono_ms)LEFTOVERS_MS;

        s->is_picked = is_awaited && x->now >= s->stop_sent_at + LEFTOVERS_MS;
        kills |= s->is_picked;
        waits |= is_awaited;
    }
    if (kills && (x->now >= x->a->stop.sweep_at || unit_step_has_action(x, UNIT_ACTION_KILL))) {
        x->a->stop.sweep_at = x->now + SWEEP_MS;
        unit_step_add_action(x, UNIT_ACTION_KILL_PICKED);
    }
    return waits;
}

/* Returns true while the stop waits, for a limited time, for a oneshot service to finish starting.
 * systemd runs no ExecStop= if it interrupts the start. */
static bool awaits_set_up(const struct unit_step *x)
{
    UNIT_GROUP_EACH (x->t, s) {
        const struct unit *u = &s->unit;

        if (s->is_guarded && unit_needs_stop_command(u) &&
            (s->may_run || strcmp(u->active, "activating") == 0)) {
            return x->now < mono_earlier(x->a->began + SET_UP_MS, x->a->stop.kill_at);
        }
    }
    return false;
}

static bool spares_handlers(const struct unit_step *x)
{
    const struct unit_stop_state *p = &x->a->stop;

    return p->is_requested && x->now < p->kill_at && !p->is_sealed;
}

/* Returns true if the remaining units have to wait for the next round, because a mount above them
 * is busy. The stop of a barrier, or of a link to the disk, would then fail or do harm. There is no
 * wait if the lock is being lost (U4). */
static bool awaits_mount(const struct unit_step *x)
{
    UNIT_GROUP_EACH (x->t, s) {
        if (s->has_failed_to_unmount && s->needs && is_left(x->t, s)) {
            return x->now < x->a->stop.kill_at;
        }
    }
    return false;
}

/* Begins to stop the next units. Returns false if all were asked to stop in this round, or if the
 * others have to wait. */
static bool stop_next(const struct unit_step *x)
{
    if (awaits_mount(x)) {
        return false;
    }
    const struct unit_slot *first =
        order_pick_stop(x->t, spares_handlers(x) ? is_work_to_stop : needs_stop_command);

    if (first && !x->a->stop.is_stuck) {
        report_progress(x, UNIT_REPORT_STOPPING, first->unit.id, " has not stopped");
    }
    if (first && first->is_handler && x->a->stop.handlers_at && !x->a->stop.resists_since) {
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
        const struct retry pace = x->a->start_poll;

        UNIT_GROUP_EACH (x->t, s) {
            s->stop_sent_at = s->is_picked ? x->now : s->stop_sent_at;
            s->has_failed_to_unmount |=
                s->is_picked && x->in->has_failed && unit_has_suffix(&s->unit, ".mount");
        }
        unit_step_discard_poll(x);
        x->a->start_poll.last_ms = pace.last_ms;
    } else {
        STEP_PRINT(x->a->stop.users, "%s", x->in->text);
    }
    if (action == UNIT_ACTION_KILL_USERS && x->in->text[0] && !x->a->stop.is_stuck) {
        unit_step_poll_soon(x);
    }
}

/* ---- The end of a round ---- */

static bool is_stuck(const struct unit_step *x)
{
    struct unit_stop_state *p = &x->a->stop;

    p->resists_since = p->resists_since ? p->resists_since : x->now;
    p->is_stuck = x->now >= p->resists_since + STUCK_MS +
                                (x->a->settings.kills_mount_users ? 4 * USERS_MS : 0);
    return p->is_stuck;
}

static void report_stuck(const struct unit_step *x, const struct unit *u)
{
    const struct unit_stop_state *p = &x->a->stop;
    char why[UNIT_WHY_SIZE];

    if (unit_has_failed_to_stop(u)) {
        STEP_PRINT(why, FAILED_TO_STOP, u->id, shell_operand(u->id).text);
    } else if (p->mount && u == &p->mount->unit && p->users[0]) {
        STEP_PRINT(why, "%s is %s, and is used by %s", u->id, u->active, p->users);
    } else {
        STEP_PRINT(why, "%s is %s%s", u->id, u->active,
                   u->has_processes ? ", and has processes"
                   : u->job[0]      ? ", and has a job"
                                    : "");
    }
    report_progress(x, UNIT_REPORT_STUCK, why, "");
}

static void handle_busy_mount(const struct unit_step *x, const struct unit_slot *mount)
{
    struct unit_stop_state *p = &x->a->stop;

    if (p->mount != mount) {
        p->mount = mount;
        p->busy_since = x->now;
        p->users[0] = 0;
    }
    const bool kills = x->now >= mono_earlier(p->busy_since + USERS_MS, p->kill_at);

    unit_step_pick(x, mount);
    if (!x->a->settings.kills_mount_users || (!kills && p->users[0])) {
        unit_step_begin_action(x, UNIT_ACTION_NAME_USERS);
    } else {
        unit_step_begin_action(x, kills ? UNIT_ACTION_KILL_USERS : UNIT_ACTION_END_USERS);
    }
}

static void confirm_all_down(const struct unit_step *x)
{
    struct unit_machine *a = x->a;

    rd_assert(a->is_fresh && !find_left(x) && a->stop.is_sealed); /* U6 */
    unit_step_add_action(x, UNIT_ACTION_FORGET_CGROUPS);
    if (a->stop.is_requested) {
        (void)unit_step_report(x, UNIT_REPORT_DOWN, "%s", "");
    }
    a->group.is_open = false;
    a->discovery.listed = 0;
    unit_step_enter_phase(x, UNIT_PHASE_STANDBY);
}

/* Closes all gates, and returns true if the stop can be proven without another poll. That is not so
 * if there are handler units, because one may have started until now. */
static bool close_all_gates(const struct unit_step *x)
{
    bool has_handlers = false;

    UNIT_GROUP_EACH (x->t, s) {
        has_handlers |= s->is_handler;
    }
    x->a->stop.is_sealed = true;
    unit_step_add_action(x, UNIT_ACTION_SEAL);
    if (has_handlers) {
        unit_step_discard_poll(x);
    }
    return !has_handlers;
}

static bool is_work(const struct unit_group *t, const struct unit_slot *s)
{
    return is_left(t, s) && !s->is_handler;
}

static void evaluate_round(const struct unit_step *x)
{
    struct unit_stop_state *p = &x->a->stop;
    const struct unit_slot *work = order_pick_stop(x->t, is_work);

    if (!work && !p->is_sealed) {
        p->handlers_at = p->handlers_at ? p->handlers_at : x->now + HANDLERS_MS;
        if ((find_left(x) && spares_handlers(x) && x->now < p->handlers_at) ||
            !close_all_gates(x)) {
            return;
        }
    }
    const struct unit_slot *left = find_left(x);
    if (!left) {
        confirm_all_down(x);
        return;
    }
    p->is_evaluated = true;
    if (is_stuck(x)) {
        report_stuck(x, &left->unit);
    }
    if (unit_has_suffix(&left->unit, ".mount") && left->stop_sent_at) {
        handle_busy_mount(x, left);
    }
}

void stop_work(const struct unit_step *x)
{
    struct unit_machine *a = x->a;
    struct unit_stop_state *p = &a->stop;

    discovery_list_cgroups(x);
    if (x->now >= mono_later(p->kill_at, p->sweep_at)) {
        p->sweep_at = x->now + SWEEP_MS;
        unit_step_add_action(x, UNIT_ACTION_KILL);
    }
    if (x->in->type == UNIT_EVENT_POLLED && a->poll_error[0] && is_stuck(x)) {
        report_progress(x, UNIT_REPORT_STUCK, a->poll_error, "");
    }
    if (p->is_evaluated && a->has_new_poll) {
        begin_round(x);
    }
    UNIT_GROUP_EACH (x->t, s) {
        if (s->had_processes != s->unit.has_processes) {
            unit_step_poll_soon(x);
        }
    }
    if (!p->is_evaluated && !a->action && !awaits_set_up(x) && !awaits_leftovers(x) &&
        !stop_next(x) && discovery_find_companions(x)) {
        evaluate_round(x);
    }
}

mono_ms stop_due(const struct unit_machine *a, mono_ms now)
{
    const struct unit_stop_state *p = &a->stop;
    mono_ms due = mono_later(p->kill_at, p->sweep_at);

    UNIT_GROUP_EACH (&a->group, s) {
        if (s->stop_sent_at && s->unit.has_processes &&
            now < s->stop_sent_at + 2 * (mono_ms)LEFTOVERS_MS) {
            due = mono_earlier(due, mono_later(s->stop_sent_at + LEFTOVERS_MS, now + SWEEP_MS));
        }
    }
    return mono_earlier(due, p->handlers_at > now ? p->handlers_at : UINT64_MAX);
}
