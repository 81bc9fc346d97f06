#include "supervisor/rules/units/needs.h"

#include <string.h>

#include "base/crc.h"

#define BIT(number) (1U << (unsigned)(number))

enum {
    NOWHERE = UNIT_GROUP_NAMED_MAX,
    REQUIRES = RELATION_STARTS | RELATION_ENDS_WITH | RELATION_AFTER,
};

/* ---- Places ---- */

/* Returns true if the companion `s` shares the position `place` in the start order, because a unit
 * there starts or triggers it, or because it has one of `relations` to a unit there. */
static bool shares_start_position(const struct unit_group *t, const struct unit_slot *s,
                                  uint32_t place, unsigned relations)
{
    UNIT_GROUP_EACH (t, other) {
        if (other->start_position == place &&
            (unit_group_relation(t, other, s) & (RELATION_STARTS | RELATION_TRIGGERS) ||
             unit_group_relation(t, s, other) & relations)) {
            return true;
        }
    }
    return false;
}

static void set_companion_positions(struct unit_group *t, uint32_t place, unsigned relations)
{
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        UNIT_GROUP_EACH (t, s) {
            if (s->is_guarded && !s->is_failure_handler && !unit_group_is_configured(t, s) &&
                s->start_position == NOWHERE && shares_start_position(t, s, place, relations)) {
                s->start_position = place;
                has_grown = true;
            }
        }
    }
}

/* Returns the position of a named unit in the start order. If an earlier unit of the file starts
 * this one and waits for it, this one takes that unit's position, because otherwise both would wait
 * for each other. A file may also name a unit twice. */
static uint32_t start_position_of_named(const struct unit_group *t, const struct unit_slot *s)
{
    const struct unit_slot *first = unit_group_find(t, s->unit.id);
    uint32_t place = first && first < s ? first->start_position : (uint32_t)(s - t->slots);

    UNIT_GROUP_EACH (t, other) {
        if (other->start_position < place && unit_group_relation(t, other, s) & RELATION_STARTS &&
            !(s->gate_after_mask & BIT(other->start_position))) {
            place = other->start_position;
        }
    }
    return place;
}

/* ---- Needs ---- */

/* Returns true if a gate may require this unit to be up: a guarded mount, service or socket. Jobs
 * do not qualify, because raftctl starts none, and a timer or a path does no work that another unit
 * could need. */
static bool can_be_prerequisite(const struct unit_group *t, const struct unit_slot *s)
{
    const struct unit *u = &s->unit;

    if (!s->is_guarded || unit_is_oneshot_job(u) || unit_group_is_triggered(t, s, ".timer")) {
        return false;
    }
    return unit_is_mount(u) || unit_has_suffix(u, ".service") || unit_has_suffix(u, ".socket");
}

static uint32_t prerequisite_mask_of(const struct unit_group *t, const struct unit_slot *s)
{
    uint32_t needs = 0;

    for (uint32_t i = 0; s->start_position != NOWHERE && i < t->named_count; i++) {
        const struct unit_slot *other = &t->slots[i];
        const bool is_required =
            (unit_group_relation(t, s, other) & REQUIRES) == REQUIRES && other != s;

        needs |=
            (i < s->start_position || is_required) && can_be_prerequisite(t, other) ? BIT(i) : 0;
    }
    return needs;
}

/* Computes `place` and `needs` of all units. A companion gets the position of the first named unit
 * that starts it, or else of the last named unit with which it ends. */
void needs_compute_prerequisites(struct unit_group *t)
{
    UNIT_GROUP_EACH (t, s) {
        s->start_position = NOWHERE;
    }
    for (uint32_t i = 0; i < t->named_count; i++) {
        t->slots[i].start_position = start_position_of_named(t, &t->slots[i]);
        set_companion_positions(t, t->slots[i].start_position, RELATION_TRIGGERS);
    }
    for (uint32_t i = t->named_count; i-- > 0;) {
        set_companion_positions(t, i, RELATION_TRIGGERS | RELATION_ENDS_WITH);
    }
    UNIT_GROUP_EACH (t, s) {
        s->prerequisite_mask = prerequisite_mask_of(t, s);
    }
}

bool needs_is_prerequisite(const struct unit_group *t, const struct unit_slot *s)
{
    const struct unit_slot *first = unit_group_find(t, s->unit.id);

    UNIT_GROUP_EACH (t, other) {
        if (first && unit_group_is_configured(t, first) &&
            other->prerequisite_mask & BIT(first - t->slots)) {
            return true;
        }
    }
    return false;
}

bool needs_is_started_on_demand(const struct unit_group *t, const struct unit_slot *s)
{
    UNIT_GROUP_EACH (t, trigger) {
        if (trigger->is_guarded && unit_group_relation(t, trigger, s) & RELATION_TRIGGERS) {
            return true;
        }
    }
    return false;
}

bool needs_must_stop_before(const struct unit_group *t, const struct unit_slot *s,
                            const struct unit_slot *other)
{
    const bool is_storage = unit_is_mount(&other->unit) ||
                            (unit_is_mount(&s->unit) && unit_is_remaining_oneshot(&other->unit));

    return is_storage && unit_group_is_configured(t, s) &&
           s->prerequisite_mask & BIT(other - t->slots) && !needs_is_started_on_demand(t, other);
}

/* Returns a hash of the invocation ids of the daemons that the unit needs, or 0 if a started one is
 * not active. Other kinds of units are left out, because systemd restarts only daemons by
 * itself. */
uint64_t needs_hash_invocation_ids(const struct unit_group *t, const struct unit_slot *s)
{
    uint64_t hash = 0;

    for (uint32_t i = 0; i < t->named_count; i++) {
        const struct unit *u = &t->slots[i].unit;

        if (!(s->prerequisite_mask & BIT(i)) || !unit_is_daemon(u) ||
            needs_is_started_on_demand(t, &t->slots[i])) {
            continue;
        }
        if (unit_is_active(u)) {
            hash = hash64(hash, u->invocation_id, strlen(u->invocation_id));
        } else if (t->slots[i].is_started) {
            return 0;
        }
    }
    return hash | 1;
}

bool needs_is_started_too_early(const struct unit_group *t, const struct unit_slot *s)
{
    for (uint32_t i = 0; i < t->named_count; i++) {
        if (unit_group_relation(t, &t->slots[i], s) & RELATION_STARTS &&
            s->prerequisite_mask >> (i + 1)) {
            return true;
        }
    }
    return false;
}
