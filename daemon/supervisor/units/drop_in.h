/* drop_in.h - the files of units: their gates, and the search for companions.
 *
 * The *gate* of a unit is a drop-in that lets it start only while this host holds the lock
 * (gate.h). Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_DROP_IN_H
#define RAFTD_SUPERVISOR_UNITS_DROP_IN_H

#include "base/buf.h"
#include "client/error.h"
#include "supervisor/rules/units/unit_machine.h"

/* Writes the gates of the picked units durably, and removes those of former companions. In a dry
 * run, it only tests that it could. Returns 1 if a file has changed, 0 if none has, or an error:
 * -EEXIST if another lock has one of the named units. */
int drop_in_write_gates(const struct unit_machine *a, struct ctl_error *e);

/* Appends the paths of the lock's gates on this host to `paths`, for a message. Returns the number
 * of units that they belong to. Companions are included only with `with_companions`. */
uint32_t drop_in_list_gates(const char *lock, bool with_companions, struct buf *paths);

/* drop_in_remove_gates() removes each gate of the lock for which the callback returns true. It
 * returns the number of gates that stay, or an error. The caller has to reload systemd. */
typedef bool drop_in_should_remove_fn(const char *unit, bool is_companion, void *arg);
int drop_in_remove_gates(const char *lock, drop_in_should_remove_fn *should_remove, void *arg,
                         struct ctl_error *e);

/* Searches the unit files for possible companions, and adds them to the unit group: each unit whose
 * file mentions a guarded unit, or that has a companion's gate. This is needed because systemd
 * knows the dependencies of a unit only while it is loaded. */
void drop_in_find_companions(struct unit_group *t);

#endif
