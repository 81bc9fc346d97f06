/* needs.h - the named units that have to be up before a unit of the unit group may start (U15).
 *
 * systemd's dependencies cannot say that. `After=` orders only units that both have a job, and a
 * unit whose gate was closed satisfies `Requires=`. So the gate itself tests each need.
 *
 * Pure. Threads: one. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_NEEDS_H
#define RAFTD_SUPERVISOR_RULES_UNITS_NEEDS_H

#include "supervisor/rules/units/unit_group.h"

/* Computes each unit's position in the start order (`place`), and the named units that it needs
 * (`needs`). Call it after order_plan(). */
void needs_compute_prerequisites(struct unit_group *t);

bool needs_is_prerequisite(const struct unit_group *t, const struct unit_slot *s);
/* Returns true if the named unit `s` must stop before `other` does. That holds for a unit above a
 * mount, and for a mount above a unit that sets up its disk (U17). */
bool needs_must_stop_before(const struct unit_group *t, const struct unit_slot *s,
                            const struct unit_slot *other);
/* Returns true if a guarded socket or other trigger starts the unit on demand, so that it counts as
 * up once it has started. */
bool needs_is_started_on_demand(const struct unit_group *t, const struct unit_slot *s);

/* Returns a hash that identifies the current runs of the daemons that the unit needs. Returns 0 if
 * one of them was started, but is not active. That daemon's own time limits end a wait for it
 * (unit_health.h). */
uint64_t needs_hash_invocation_ids(const struct unit_group *t, const struct unit_slot *s);

/* Returns true if a named unit would start this unit at a time when its gate is still closed. */
bool needs_is_started_too_early(const struct unit_group *t, const struct unit_slot *s);

#endif
