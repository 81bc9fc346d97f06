/* drop_in.h - the files of units: their gates, and the search for companions.
 *
 * The *gate* of a unit is a drop-in that lets it start only while this host holds the lock
 * (gate.h). Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_DROP_IN_H
#define RAFTD_SUPERVISOR_UNITS_DROP_IN_H

#include "base/buf.h"
#include "client/error.h"
#include "supervisor/rules/units/agenda.h"

/* Writes the gates of the picked units durably, and removes those of former companions. In a dry
 * run, it only tests that it could. 1: a file has changed. -EEXIST: another lock has one of the
 * named units. */
int drop_in_write_gates(const struct agenda *a, struct ctl_error *e);

/* The gates of a lock on this host, for people. Returns the number of named units among them. */
uint32_t drop_in_list_gates(const char *lock, bool with_companions, struct buf *paths);

/* Removes each gate of the lock for which `goes` is true. Returns the number of the others, or the
 * error. systemd has yet to reload. */
typedef bool drop_in_goes_fn(const char *unit, bool is_companion, void *arg);
int drop_in_remove_gates(const char *lock, drop_in_goes_fn *goes, void *arg, struct ctl_error *e);

/* systemd knows the dependencies of a unit only while it is loaded. So this adds each unit to the
 * team whose file mentions a guarded one, or that has the gate of a companion. */
void drop_in_seek(struct team *t);

#endif
