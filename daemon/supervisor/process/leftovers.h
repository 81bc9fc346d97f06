/* leftovers.h - the processes that a check leaves behind. Scripts for keepalived often start the
 * service if it is down, so such a process may have to keep running. It is then spared (family.h).
 * Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROCESS_LEFTOVERS_H
#define RAFTD_SUPERVISOR_PROCESS_LEFTOVERS_H

#include "supervisor/process/family.h"
#include "supervisor/process/spawn.h"

enum leftover_class {
    LEFTOVER_KEPT,
    LEFTOVER_GUARDED,  /* killed, because it might be an instance of the lock's program or unit */
    LEFTOVER_SUBSHELL, /* a part of the script, such as its own timer */
    LEFTOVER_SURPLUS,  /* earlier checks have left too many with its name */
    LEFTOVER_CLASSES,
};

struct leftover_name {
    char text[16];
};

struct leftovers { /* the name of one process of each class; "" if there is none */
    struct leftover_name names[LEFTOVER_CLASSES];
};

/* Classifies the processes that a check has left behind, and spares those that may stay. The caller
 * kills the others. `shell` leads the check's process group, and is not reaped yet. If it has not
 * ended, only the daemons that have left its group count. */
struct leftovers leftovers_classify(struct family *f, pid_t shell, bool has_ended, bool may_stay);

/* Starts a process that discards what a check's daemons write to the pipe `output`, even after the
 * caller has ended. Otherwise SIGPIPE would end them. */
void leftovers_discard_output(struct family *f, const struct spawn *how, int output);

/* Reaps all children that have ended, except `shell`, because `ps -C` would show a zombie as
 * running. */
void leftovers_reap(struct family *f, pid_t shell);

#endif
