/* standby.c - the units on a standby: the gates are in place, and no guarded unit runs (U1, U2,
 * U13). */
#include "base/shell.h"
#include "supervisor/rules/units/unit_step.h"

/* Returns true if a guarded unit runs on this standby. A pending systemd job does not count: it is
 * harmless behind a closed gate, and may wait for a long time at a boot. */
static bool runs_without_lock(const struct unit_slot *s)
{
    const struct unit *u = &s->unit;

    return s->is_guarded && (!unit_is_inactive_or_failed(u) || u->has_processes);
}

/* Begins a stop, and returns true, if a unit with this value of `was_gated` runs without the lock.
 * A unit that has passed its gate is killed. One that ran before it had a gate gets the grace
 * period. */
static bool stop_strays(const struct unit_step *x, bool was_gated)
{
    UNIT_GROUP_EACH (x->group, s) {
        if (!runs_without_lock(s) || s->was_gated != was_gated || x->machine->settings.is_dry_run) {
            continue;
        }
        if (was_gated) {
            UNIT_STEP_WARN(
                x,
                "%s has started although this host does not hold the lock, so it is killed. "
                "See what overrides its gate: systemctl cat %s",
                s->unit.id, shell_quote_operand(s->unit.id).text);
        } else {
            UNIT_STEP_WARN(x, "%s runs without the lock, so it is stopped", s->unit.id);
        }
        stop_begin(x, was_gated ? 0 : x->now + x->machine->settings.grace_ms, false);
        return true;
    }
    return false;
}

static bool unit_makes_host_unfit(const struct unit_step *x, const struct unit_slot *s,
                                  char why[UNIT_WHY_SIZE])
{
    const char *id = s->unit.id;

    if (unit_group_is_configured(x->group, s) && unit_group_find_refusal(x->group, s, why)) {
        return true;
    }
    if (unit_group_is_unsafe(x->group, s, &x->machine->settings.overrides, why)) {
        return true;
    }
    if (x->machine->settings.is_dry_run) {
        return false;
    }
    if (s->is_guarded && unit_has_failed_to_stop(&s->unit)) {
        step_format_text(why, UNIT_WHY_SIZE, FAILED_TO_STOP, id, shell_quote_operand(id).text);
        return true;
    }
    step_format_text(why, UNIT_WHY_SIZE,
                     "systemd does not apply the gate of %s: see systemctl cat %s", id,
                     shell_quote_operand(id).text);
    return unit_slot_needs_gate(s) && !unit_group_has_gate(x->group, s);
}

static void report_fitness(const struct unit_step *x)
{
    char why[UNIT_WHY_SIZE];

    if (x->machine->discovery.gate_write_error[0]) {
        (void)unit_step_report(x, UNIT_REPORT_UNFIT, "%s", x->machine->discovery.gate_write_error);
        return;
    }
    if (installation_blocks_start(&x->machine->installation, x->now, why)) {
        (void)unit_step_report(x, UNIT_REPORT_UNFIT, "%s", why);
        return;
    }
    UNIT_GROUP_EACH (x->group, s) {
        if (unit_makes_host_unfit(x, s, why)) {
            (void)unit_step_report(x, UNIT_REPORT_UNFIT, "%s", why);
            return;
        }
    }
    UNIT_GROUP_EACH (x->group, s) {
        s->was_gated = unit_slot_needs_gate(s);
    }
    (void)unit_step_report(x, UNIT_REPORT_FIT, "%s", "");
}

/* Does a standby's work after each event: maintains the gates, stops stray units, and reports the
 * host's fitness. Each poll is answered with a report, so that raftctl notices when systemd or the
 * unit manager hangs. */
void standby_enforce_and_report(const struct unit_step *x)
{
    struct unit_machine *a = x->machine;

    if (a->has_new_poll) { /* the last result stands until the discovery has ended */
        (void)unit_step_report(
            x, a->last_report.type == UNIT_REPORT_FIT ? UNIT_REPORT_FIT : UNIT_REPORT_UNFIT, "%s",
            a->last_report.why);
        a->discovery.gates_written_version = 0; /* a gate may have been deleted */
        a->needs_evaluation = true;
    } else if (x->event->type == UNIT_EVENT_POLLED && a->poll_error[0] &&
               (a->last_report.type != UNIT_REPORT_FIT ||
                x->now >= a->last_good_poll_at + unit_poll_timeout_ms(a))) {
        (void)unit_step_report(x, UNIT_REPORT_UNFIT, "%s", a->poll_error);
    }
    if (a->is_poll_current && !a->discovery.is_owned_by_other_lock && stop_strays(x, true)) {
        return;
    }
    if (discovery_update_gates(x) &&
        (a->discovery.is_owned_by_other_lock || !stop_strays(x, false)) && a->needs_evaluation) {
        a->needs_evaluation = false;
        report_fitness(x);
    }
}
