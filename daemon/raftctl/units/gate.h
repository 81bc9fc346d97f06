/* gate.h - the files that keep a unit from running without the lock. None of this needs systemd.
 *
 * The *gate* of a unit is a drop-in that lets it start only while `held` exists in the runtime directory
 * of the lock, `dir`. `groups` there lists the control groups of the services while they may run.
 * Functions return 0 or -errno. Threads: one. */
#ifndef RAFTD_RAFTCTL_UNITS_GATE_H
#define RAFTD_RAFTCTL_UNITS_GATE_H

#include <limits.h>
#include <stdbool.h>

#include "base/buf.h"

#define GATE_RUNTIME "/run/raftd-lock/" /* and the name of the lock */

struct gate_path {
    char text[PATH_MAX];
};

struct gate_path gate_path_of(const char *unit);
/* Durably. 1: the file has changed. -EEXIST: it is the gate of another lock. */
int gate_write(const char *dir, const char *unit, bool is_service);
uint32_t gate_list(const char *lock, struct buf *paths); /* its gates on this host, for people */

/* The files of the runtime directory. A file is replaced as a whole. */
int gate_put(const char *dir, const char *name, const struct buf *content);
int gate_get(const char *dir, const char *name, struct buf *out);
void gate_remove(const char *dir, const char *name);

/* `held` has the variables of the services. It is prepared before the guardian exists, and gate_close()
 * removes that file, too. So a process that was frozen cannot open the gate after its deadline. */
int gate_prepare(const char *dir, const struct buf *environment);
int gate_open(const char *dir);
void gate_close(const char *dir);
/* Closes the gate, and kills all processes in `groups`. False: that file does not exist. */
bool gate_kill(const char *dir);
void gate_kill_group(const char *group);

#endif
