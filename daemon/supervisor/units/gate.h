/* gate.h - the runtime directory of a lock, `dir`, whose files open and close the gates of its
 * units (drop_in.h). None of this needs systemd.
 *
 * A unit can start only while `held` exists, and a handler only while `claimed` does. `groups`
 * lists the control groups of the services while they may run. A unit that another one needs has
 * the file UNIT.up while it is up. Functions return 0 or -errno.
 * Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_GATE_H
#define RAFTD_SUPERVISOR_UNITS_GATE_H

#include "base/buf.h"
#include "supervisor/rules/units/unit.h"

#define GATE_CGROUPS "/sys/fs/cgroup"
#define GATE_UP ".up"

struct gate_path {
    char text[1280];
};

struct gate_path gate_join_path(const char *dir, const char *name);

int gate_make_directories(const char *dir); /* with its parents, and durably */

/* These write, read and remove a file in `dir`. gate_write_file() replaces the file atomically and
 * durably. */
int gate_write_file(const char *dir, const char *name, const struct buf *content);
int gate_read_file(const char *dir, const char *name, struct buf *out);
void gate_remove_file(const char *dir, const char *name);

/* Prepares the files `held` and `claimed`, which have the environment of the services, so that
 * gate_open() only has to rename them. This happens before the guardian exists, and gate_close()
 * removes the prepared files, too. So a process that was frozen cannot open a gate after its
 * deadline. Both are links that work only while the caller lives, because /run survives a soft
 * reboot that kills all processes. */
int gate_prepare_files(const char *dir, const struct buf *environment);
int gate_open(const char *dir);
void gate_close(const char *dir);     /* closes the gates, except those of handlers */
void gate_close_all(const char *dir); /* closes the gates of all units */
bool gate_is_fully_closed(const char *dir);

/* Adds the control groups in `lines` to the file `groups`, and keeps that file in memory for as
 * long as this process lives. */
int gate_write_cgroup_list(const char *dir, struct buf *lines);
/* Closes all gates, and kills all processes of the control groups that the file `groups` lists.
 * Returns false if that file does not exist. Allocates nothing. */
bool gate_close_and_kill_units(const char *dir);
void gate_kill_cgroup(const char *group);

#endif
