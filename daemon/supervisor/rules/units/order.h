/* order.h - the order in which the units of a unit group start and stop (U3, U4, U11).
 *
 * Pure. Threads: one. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_ORDER_H
#define RAFTD_SUPERVISOR_RULES_UNITS_ORDER_H

#include "supervisor/rules/units/unit_group.h"

/* Records which units systemd orders before the named unit `s`. `list` has one unit per line, or is
 * NULL if they are not known. */
void order_parse_earlier_units(struct unit_group *t, struct unit_slot *s, const char *list);
/* Computes the ordering that the gates add (`after` and `is_before_lock_service`). Call it after
 * order_parse_earlier_units() for each named unit. */
void order_plan(struct unit_group *t);
bool order_find_conflict_warning(const struct unit_group *t, const struct unit_slot *s,
                                 char why[UNIT_WHY_SIZE]);

/* These set `is_action_target` of the units that start or stop next. They return the first such
 * unit, or NULL if none is left. */
struct unit_slot *order_pick_next_to_start(struct unit_group *t, bool only_pending);
struct unit_slot *order_pick_next_to_stop(struct unit_group *t,
                                          bool (*is_left)(const struct unit_group *t,
                                                          const struct unit_slot *s));

#endif
