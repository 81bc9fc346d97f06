#include "supervisor/rules/units/order.h"

#include <string.h>

#include "supervisor/rules/step.h"
#include "supervisor/rules/units/needs.h"

#define BIT(number) (1U << (unsigned)(number))

/* ---- For systemd's own starts and stops. The bit after the named units is for raftd-lock@ ---- */

static bool list_contains_name(const char *list, const char *name)
{
    for (const char *at = strstr(list, name); at; at = strstr(at + 1, name)) {
        const char end = at[strlen(name)];

        if ((at == list || at[-1] == ' ' || at[-1] == '\n') && (!end || end == '\n')) {
            return true;
        }
    }
    return false;
}

/* Returns true if the unit is in systemd's `list` of earlier units, or is ordered before a unit in
 * it. The list lacks a unit that is not loaded and has only its own Before=. */
static bool is_in_earlier_list(const struct unit *u, const char *list)
{
    for (struct unit_relation relation = {0}; unit_next_relation(u, &relation);) {
        if (relation.relations_from_other & RELATION_AFTER &&
            list_contains_name(list, relation.other)) {
            return true;
        }
    }
    return list_contains_name(list, u->id);
}

void order_parse_earlier_units(struct unit_group *t, struct unit_slot *s, const char *list)
{
    char own[UNIT_PATH_SIZE];

    STEP_PRINT(own, "raftd-lock@%s.service", t->host.lock_name);
    if (!list) { /* what was known is better than no order */
        s->systemd_after_mask = s->is_order_known ? s->systemd_after_mask : ~0U;
        s->is_order_known = false;
        return;
    }
    s->is_order_known = true;
    s->systemd_after_mask = list_contains_name(list, own) ? BIT(t->named_count) : 0;
    for (uint32_t i = 0; i < t->named_count; i++) {
        s->systemd_after_mask |= is_in_earlier_list(&t->slots[i].unit, list) ? BIT(i) : 0;
    }
}

/* Orders the unit `second` after the unit `first` in the transitive bit sets `earlier`. Returns
 * false, and changes nothing, if that would make a cycle. */
static bool add_order_unless_cycle(uint32_t *earlier, uint32_t count, uint32_t second,
                                   uint32_t first)
{
    if (earlier[first] & BIT(second)) {
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (i == second || earlier[i] & BIT(second)) {
            earlier[i] |= earlier[first] | BIT(first);
        }
    }
    return true;
}

/* Orders each named unit after all earlier ones of the file, and not just after the previous one,
 * because systemd orders only units that both have a job. If that is not possible, raftd-lock@
 * stops first at a shutdown, and raftctl keeps the order. */
void order_plan(struct unit_group *t)
{
    uint32_t earlier[UNIT_GROUP_NAMED_MAX] = {0};
    bool is_whole = true, follows_lock = false;

    for (uint32_t i = 0; i < t->named_count; i++) {
        earlier[i] = t->slots[i].systemd_after_mask;
        follows_lock |= (earlier[i] & BIT(t->named_count)) != 0;
    }
    for (uint32_t i = 0; i < t->named_count; i++) {
        struct unit_slot *s = &t->slots[i];

        s->gate_after_mask = 0;
        for (uint32_t first = 0; first < i; first++) {
            s->gate_after_mask |=
                add_order_unless_cycle(earlier, t->named_count, i, first) ? BIT(first) : 0;
        }
        is_whole &= s->gate_after_mask == BIT(i) - 1;
    }
    t->is_before_lock_service = !is_whole && !follows_lock;
}

bool order_find_conflict_warning(const struct unit_group *t, const struct unit_slot *s,
                                 char why[UNIT_WHY_SIZE])
{
    for (uint32_t i = 0;
         unit_group_is_configured(t, s) && !t->is_before_lock_service && t->slots + i < s; i++) {
        const char *first = t->slots[i].unit.id;

        if (!(s->gate_after_mask & BIT(i)) && t->slots[i].is_order_known &&
            strcmp(first, s->unit.id) != 0) {
            step_format_text(
                why, UNIT_WHY_SIZE,
                "systemd orders %s after %s, so a shutdown does not keep the order of the "
                "file. Swap the two lines, or change the units",
                first, s->unit.id);
            return true;
        }
    }
    return false;
}

/* ---- Starts ---- */

/* Returns true if the unit would run without its gate, because an unguarded unit that is active
 * starts it. A target with a job, as during the boot, counts as active. */
static bool is_enabled(const struct unit_group *t, const struct unit_slot *s)
{
    UNIT_GROUP_EACH (t, other) {
        if (other->has_properties && !other->is_guarded &&
            unit_group_relation(t, other, s) & RELATION_STARTS &&
            (unit_is_active(&other->unit) || other->unit.job[0])) {
            return true;
        }
    }
    return false;
}

/* Returns the unit's rank in the start order, or 0 if raftctl does not start it now. A socket
 * starts just before the named unit that it belongs to, because systemd refuses a socket whose
 * service runs already. */
static uint32_t start_rank(const struct unit_group *t, const struct unit_slot *s, bool only_pending)
{
    const struct unit *u = &s->unit;

    if (!s->is_guarded || s->is_started || (only_pending && !s->needs_start_retry)) {
        return 0;
    }
    if (unit_group_is_configured(t, s)) {
        const bool is_job = unit_is_oneshot_job(u) || unit_group_is_triggered(t, s, ".timer");

        return is_job ? 0 : 2 + 2 * (uint32_t)(s - t->slots);
    }
    if (!s->needs_start_retry && !is_enabled(t, s) &&
        !(unit_is_daemon(u) && needs_is_started_too_early(t, s))) {
        return 0;
    }
    return unit_has_suffix(u, ".socket") || unit_has_suffix(u, ".automount")
               ? 1 + 2 * s->start_position
               : 2 + 2 * UNIT_GROUP_NAMED_MAX;
}

struct unit_slot *order_pick_next_to_start(struct unit_group *t, bool only_pending)
{
    struct unit_slot *first = NULL;
    uint32_t lowest = UINT32_MAX;

    UNIT_GROUP_EACH (t, s) {
        const uint32_t rank = start_rank(t, s, only_pending);

        if (rank && rank < lowest) {
            first = s;
            lowest = rank;
        }
    }
    UNIT_GROUP_EACH (t, s) {
        s->is_action_target = start_rank(t, s, only_pending) == lowest;
    }
    return first;
}

/* ---- Stops ---- */

/* Returns true if `s` has to stop before `other`. Between two named units, only their order in the
 * lock file counts. */
static bool stops_before(const struct unit_group *t, const struct unit_slot *s,
                         const struct unit_slot *other)
{
    if (unit_group_is_configured(t, s) && unit_group_is_configured(t, other)) {
        return s > other;
    }
    if (unit_is_accept_socket(&other->unit) &&
        s->is_transient) { /* or new connections would keep coming */
        return false;
    }
    if (unit_group_relation(t, s, other) & RELATION_AFTER ||
        unit_group_relation(t, other, s) & RELATION_AFTER) {
        return unit_group_relation(t, s, other) & RELATION_AFTER;
    }
    return unit_group_relation(t, s, other) & RELATION_ENDS_WITH &&
           !(unit_group_relation(t, other, s) & RELATION_ENDS_WITH);
}

static bool must_wait_for_other_stop(const struct unit_group *t, const struct unit_slot *s,
                                     const bool *is_left)
{
    UNIT_GROUP_EACH (t, other) {
        if (other != s && is_left[other - t->slots] && stops_before(t, other, s)) {
            return true;
        }
    }
    return false;
}

/* Picks the units that may stop next, and returns the first, or NULL if none is left. If the file
 * and the units' dependencies form a cycle, the last named unit stops first. */
struct unit_slot *order_pick_next_to_stop(struct unit_group *t,
                                          bool (*is_left)(const struct unit_group *t,
                                                          const struct unit_slot *s))
{
    struct unit_slot *first = NULL, *last = NULL;
    bool left[UNIT_GROUP_MAX] = {false};

    UNIT_GROUP_EACH (t, s) {
        left[s - t->slots] = is_left(t, s);
    }
    UNIT_GROUP_EACH (t, s) {
        s->is_action_target = left[s - t->slots] && !must_wait_for_other_stop(t, s, left);
        first = first || !s->is_action_target ? first : s;
        last = left[s - t->slots] && (!last || unit_group_is_configured(t, s)) ? s : last;
    }
    if (!first && last) {
        last->is_action_target = true;
    }
    return first ? first : last;
}
