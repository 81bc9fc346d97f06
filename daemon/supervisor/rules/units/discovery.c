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
    struct unit_discovery *v = &x->a->discovery;

    UNIT_GROUP_EACH (x->t, s) {
        s->needs_poll = s->name[0];
        s->is_in_poll = false;
        v->ordered =
            unit_group_is_named(x->t, s) && !s->is_ordered && !x->a->action ? 0 : v->ordered;
    }
    x->t->is_full = false;
    v->sought = 0;
    v->at = x->now;
    x->a->is_polling = false;
    x->a->start_poll.at = x->now;
    if (has_reloaded) {
        v->gated = v->ordered = 0;
        x->a->action = x->a->action == UNIT_ACTION_LIST_EARLIER ? UNIT_ACTION_NONE : x->a->action;
    }
}

bool discovery_find_companions(const struct unit_step *x)
{
    const struct unit_machine *a = x->a;
    const bool is_endless = a->rounds >= ROUNDS_MAX && a->phase != UNIT_PHASE_STOPPING;

    if (a->action || !a->is_fresh || (!unit_group_is_complete(x->t) && !is_endless)) {
        return false;
    }
    if (!unit_machine_knows_group(a)) {
        unit_step_begin_action(x, UNIT_ACTION_FIND_COMPANIONS);
    }
    return !a->action;
}

static uint64_t hash_of_groups(const struct unit_group *t)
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
    const uint64_t hash = hash_of_groups(x->t);

    if (x->a->discovery.listed != hash) {
        x->a->discovery.listed = hash;
        unit_step_add_action(x, UNIT_ACTION_LIST_CGROUPS);
    }
}

/* Issues the next pending warning about a unit, at most one in each step. Returns true if there was
 * one. */
static bool warn(const struct unit_step *x)
{
    UNIT_GROUP_EACH (x->t, s) {
        if (!s->was_warned && s->is_read &&
            (unit_group_find_warning(x->t, s, x->out->warning) ||
             order_warns(x->t, s, x->out->warning))) {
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
static bool gate_named(const struct unit_step *x)
{
    struct unit_machine *a = x->a;
    bool lacks = false;

    if (a->action || !a->is_fresh || a->settings.is_dry) {
        return true;
    }
    if (a->discovery.needs_reload) {
        unit_step_begin_action(x, UNIT_ACTION_RELOAD);
    } else if (!a->discovery.has_begun) {
        a->discovery.has_begun = true;
        UNIT_GROUP_EACH (x->t, s) {
            s->is_picked = unit_group_is_named(x->t, s) && s->is_guarded && !s->unit.has_gate;
            lacks |= s->is_picked;
        }
    }
    if (lacks) {
        unit_step_begin_action(x, UNIT_ACTION_WRITE_GATES);
    }
    return !a->action;
}

bool discovery_update_gates(const struct unit_step *x)
{
    struct unit_discovery *v = &x->a->discovery;

    if (!gate_named(x) || !discovery_find_companions(x)) {
        return false;
    }
    if (x->t->named > 1 && v->ordered < x->t->named) {
        unit_step_pick(x, &x->t->slots[v->ordered]);
        unit_step_begin_action(x, UNIT_ACTION_LIST_EARLIER);
    } else if (v->gated != 1 + x->t->version) {
        order_plan(x->t);
        needs_plan(x->t);
        UNIT_GROUP_EACH (x->t, s) {
            s->is_picked = unit_slot_needs_gate(s);
        }
        unit_step_begin_action(x, UNIT_ACTION_WRITE_GATES);
    } else if (!x->a->settings.is_dry && v->reloaded != 1 + x->t->version && lacks_a_gate(x->t)) {
        unit_step_begin_action(x, UNIT_ACTION_RELOAD);
    }
    return !x->a->action && !warn(x);
}

void discovery_handle_result(const struct unit_step *x, enum unit_action action)
{
    struct unit_discovery *v = &x->a->discovery;
    const struct unit_event *in = x->in;

    if (action == UNIT_ACTION_FIND_COMPANIONS) {
        v->sought = 1 + x->t->version;
    } else if (action == UNIT_ACTION_LIST_EARLIER) {
        order_read(x->t, &x->t->slots[v->ordered++], in->has_failed ? NULL : in->text);
        v->gated = 0;
    } else if (action == UNIT_ACTION_WRITE_GATES) {
        v->gated = unit_machine_knows_group(x->a) ? 1 + x->t->version : 0;
        v->needs_reload |= in->has_changed;
        v->is_foreign = in->is_foreign;
        STEP_PRINT(v->trouble, "%s", in->has_failed ? in->text : "");
    } else {
        v->needs_reload &= in->has_failed;
        v->reloaded = in->has_failed ? 0 : 1 + x->t->version;
        unit_step_discard_poll(x);
        x->a->start_poll.at = x->now + (in->has_failed ? POLL_MS : 0);
    }
}
