/* needs.h - the named units that have to be up before a unit of the team may start (U15).
 *
 * systemd's dependencies cannot say that. `After=` orders only units that both have a job, and a
 * unit whose gate was closed satisfies `Requires=`. So the gate itself tests each need.
 *
 * Pure. Threads: one. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_NEEDS_H
#define RAFTD_SUPERVISOR_RULES_UNITS_NEEDS_H

#include "supervisor/rules/units/team.h"

/* After order_plan(): sets `place` and `needs` of all slots. */
void needs_plan(struct team *t);

bool needs_is_needed(const struct team *t, const struct slot *s);
/* U17. Must this named unit stop before the other one does? That holds for a unit above a mount, and
 * for a mount above a unit that sets up its disk. */
bool needs_rests_on(const struct team *t, const struct slot *s, const struct slot *other);
/* A socket or the like starts it again, so it counts as up once it has started. */
bool needs_may_idle(const struct team *t, const struct slot *s);

/* Identifies the present runs of the daemons that the unit needs. 0: one of them was started, and
 * is not active. Its own limits end a wait for it (life.h). */
uint64_t needs_runs(const struct team *t, const struct slot *s);

/* Does a named unit start it at a time when its gate is still closed? */
bool needs_is_pulled_early(const struct team *t, const struct slot *s);

#endif
