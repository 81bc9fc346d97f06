/* discovery.c - the discovery: keeps the unit group, its gates and the guardian's list of control
 * groups up to date (U1, U5, U10, U11). */
#include <string.h>

#include "base/crc.h"
#include "supervisor/rules/units/needs.h"
#include "supervisor/rules/units/order.h"
#include "supervisor/rules/units/unit_step.h"

/* Restarts the discovery, so that all known units are read again. This is also needed without a
 * reload of systemd, because a related unit can change when systemd loads or forgets a unit. */
void discovery_restart(const struct unit_step *x, bool has_reloaded)
{
    struct unit_discovery *v = &x->machine->discovery;

    UNIT_GROUP_EACH (x->group, s) {
        s->needs_poll = s->name[0];
        s->is_in_poll = false;
        v->ordered_unit_count = unit_group_is_configured(x->group, s) && !s->is_order_known &&
                                        !x->machine->running_action
                                    ? 0
                                    : v->ordered_unit_count;
    }
    x->group->is_full = false;
    v->searched_version = 0;
    v->restarted_at = x->now;
    x->machine->is_polling = false;
    x->machine->poll_schedule.at = x->now;
    if (has_reloaded) {
        v->gates_written_version = v->ordered_unit_count = 0;
        x->machine->running_action = x->machine->running_action == UNIT_ACTION_LIST_EARLIER
                                         ? UNIT_ACTION_NONE
                                         : x->machine->running_action;
    }
}

bool discovery_find_companions(const struct unit_step *x)
{
    const struct unit_machine *a = x->machine;
    const bool is_endless = a->discovery_rounds >= ROUNDS_MAX && a->phase != UNIT_PHASE_STOPPING;

    if (a->running_action || !a->is_poll_current ||
        (!unit_group_is_fully_polled(x->group) && !is_endless)) {
        return false;
    }
    if (!unit_machine_found_all_units(a)) {
        unit_step_begin_action(x, UNIT_ACTION_FIND_COMPANIONS);
    }
    return !a->running_action;
}

static uint64_t hash_of_cgroups(const struct unit_group *t)
{
    uint64_t hash = 0;

    UNIT_GROUP_EACH (t, s) {
        for (uint32_t i = 0; s->is_guarded && unit_is_killable(&s->unit) && i < UNIT_CGROUPS; i++) {
            const char *group = unit_cgroup(&s->unit, i);

            hash = group[0] ? hash64(hash, group, strlen(group)) : hash;
        }
    }
    return hash | 1;
}

void discovery_list_cgroups(const struct unit_step *x)
{
    const uint64_t hash = hash_of_cgroups(x->group);

    if (x->machine->discovery.listed_cgroups_hash != hash) {
        x->machine->discovery.listed_cgroups_hash = hash;
        unit_step_add_action(x, UNIT_ACTION_LIST_CGROUPS);
    }
}

/* Issues the next pending warning about a unit, at most one in each step. Returns true if there was
 * one. */
static bool emit_next_unit_warning(const struct unit_step *x)
{
    UNIT_GROUP_EACH (x->group, s) {
        if (!s->was_warned && s->has_properties &&
            (unit_group_find_warning(x->group, s, x->actions->warning) ||
             order_find_conflict_warning(x->group, s, x->actions->warning))) {
            s->was_warned = true;
            unit_step_add_action(x, UNIT_ACTION_WARN);
            return true;
        }
    }
    return false;
}

static bool lacks_a_gate(const struct unit_group *t)
{
    UNIT_GROUP_EACH (t, s) {
        if (unit_slot_needs_gate(s) && !unit_group_has_gate(t, s)) {
            return true;
        }
    }
    return false;
}

/* Writes the gates of the named units first, because they must not start during the slow search for
 * companions. Returns false if it has begun an action. */
static bool write_gates_of_named_units(const struct unit_step *x)
{
    struct unit_machine *a = x->machine;
    bool lacks = false;

    if (a->running_action || !a->is_poll_current || a->settings.is_dry_run) {
        return true;
    }
    if (a->discovery.needs_reload) {
        unit_step_begin_action(x, UNIT_ACTION_RELOAD);
    } else if (!a->discovery.has_begun) {
        a->discovery.has_begun = true;
        UNIT_GROUP_EACH (x->group, s) {
            s->is_action_target =
                unit_group_is_configured(x->group, s) && s->is_guarded && !s->unit.has_gate;
            lacks |= s->is_action_target;
        }
    }
    if (lacks) {
        unit_step_begin_action(x, UNIT_ACTION_WRITE_GATES);
    }
    return !a->running_action;
}

bool discovery_update_gates(const struct unit_step *x)
{
    struct unit_discovery *v = &x->machine->discovery;

    if (!write_gates_of_named_units(x) || !discovery_find_companions(x)) {
        return false;
    }
    if (x->group->named_count > 1 && v->ordered_unit_count < x->group->named_count) {
        unit_step_select_one_unit(x, &x->group->slots[v->ordered_unit_count]);
        unit_step_begin_action(x, UNIT_ACTION_LIST_EARLIER);
    } else if (v->gates_written_version != 1 + x->group->version) {
        order_plan(x->group);
        needs_compute_prerequisites(x->group);
        UNIT_GROUP_EACH (x->group, s) {
            s->is_action_target = unit_slot_needs_gate(s);
        }
        unit_step_begin_action(x, UNIT_ACTION_WRITE_GATES);
    } else if (!x->machine->settings.is_dry_run && v->reloaded_version != 1 + x->group->version &&
               lacks_a_gate(x->group)) {
        unit_step_begin_action(x, UNIT_ACTION_RELOAD);
    }
    return !x->machine->running_action && !emit_next_unit_warning(x);
}

void discovery_handle_result(const struct unit_step *x, enum unit_action action)
{
    struct unit_discovery *v = &x->machine->discovery;
    const struct unit_event *in = x->event;

    if (action == UNIT_ACTION_FIND_COMPANIONS) {
        v->searched_version = 1 + x->group->version;
    } else if (action == UNIT_ACTION_LIST_EARLIER) {
        order_parse_earlier_units(x->group, &x->group->slots[v->ordered_unit_count++],
                                  in->has_failed ? NULL : in->output);
        v->gates_written_version = 0;
    } else if (action == UNIT_ACTION_WRITE_GATES) {
        v->gates_written_version =
            unit_machine_found_all_units(x->machine) ? 1 + x->group->version : 0;
        v->needs_reload |= in->have_gates_changed;
        v->is_owned_by_other_lock = in->is_owned_by_other_lock;
        STEP_PRINT(v->gate_write_error, "%s", in->has_failed ? in->output : "");
    } else {
        v->needs_reload &= in->has_failed;
        v->reloaded_version = in->has_failed ? 0 : 1 + x->group->version;
        unit_step_discard_poll(x);
        x->machine->poll_schedule.at = x->now + (in->has_failed ? POLL_MS : 0);
    }
}
