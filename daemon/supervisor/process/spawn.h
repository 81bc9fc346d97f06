/* spawn.h - turns a new process into the program that `exec` runs: execve() with the descriptors
 * and signals that raftctl started with. Allocates nothing. */
#ifndef RAFTD_SUPERVISOR_PROCESS_SPAWN_H
#define RAFTD_SUPERVISOR_PROCESS_SPAWN_H

#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct spawn {
    /* Borrowed; ends with NULL. Empty: the program only waits for a signal that ends it. NULL: a
     * guardian without a program (guard.h). */
    char *const *argv;
    /* The mask that raftctl started with: signals that nohup or a shell's & blocked or ignored are
     * meant for the program. */
    sigset_t mask;
    /* raftctl has a controlling terminal. The program then stays in raftctl's process group,
     * because only one group can use the terminal, and the rest of a pipeline or script needs it,
     * too. */
    bool terminal;
    /* If the program exits by itself with 0, the guardian waits for the descendants in its session
     * before it stops the others. */
    bool is_job;
    /* raftctl's command line in memory, or NULL. See spawn_rename(). */
    char *title;
    size_t title_size;
    /* Runs in the guardian if raftctl has died, when no process of the program is left. It has a
     * copy of raftctl's memory, but none of its descriptors, and no command line. May be NULL. */
    void (*orphaned)(void *arg);
    /* For a guardian without a program: kills what it guards instead. It is called again and again
     * from the time of SIGKILL on. It may use only the memory that pin.h lists. False: nothing is
     * left. May be NULL. */
    bool (*enforce)(void *arg);
    void *arg;
};

/* Give this process another name, so that pkill and pkill -f find only raftctl itself. It
 * overwrites the command line, and so the strings of argv. */
void spawn_rename(const struct spawn *s, const char *name);

/* Close this descriptor and all higher ones, also where close_range() is missing or forbidden. */
void spawn_close_from(int first);

/* Have this process killed when `parent` ends. False: it has ended already, so no signal comes. */
bool spawn_end_with(pid_t parent);

/* Execute the program, unless `deadline` has passed. It is killed when `parent` ends. Returns only
 * if it fails: an errno, or ETIME if it was too late. */
int spawn_exec(const struct spawn *s, pid_t parent, uint64_t deadline);

/* Is there an executable program of this name, as execvp() looks for it? 0, or the errno with which
 * execvp() would fail. */
int spawn_look(const char *name);

/* The exit status for such an errno, as env, nice and timeout give it. */
enum { SPAWN_NOT_RUNNABLE = 126, SPAWN_NOT_FOUND = 127 };
int spawn_status(int error);

#endif
