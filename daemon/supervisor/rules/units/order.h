/* order.h - the order in which the units of a team start and stop (U3, U4, U11).
 *
 * Pure. Threads: one. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_ORDER_H
#define RAFTD_SUPERVISOR_RULES_UNITS_ORDER_H

#include "supervisor/rules/units/team.h"

/* Takes all units that systemd orders before a named one, a line for each. NULL: they are not
 * known. */
void order_read(struct team *t, struct slot *s, const char *list);
/* After that for each named unit: sets `after` and `precedes_lock`. */
void order_plan(struct team *t);
bool order_warns(const struct team *t, const struct slot *s, char why[UNIT_WHY_SIZE]);

/* These set `is_picked` of the units whose turn it is, and return the first; NULL: none is left. */
struct slot *order_pick_start(struct team *t, bool only_owed);
struct slot *order_pick_stop(struct team *t,
                             bool (*is_left)(const struct team *t, const struct slot *s));

#endif
