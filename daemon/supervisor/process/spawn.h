/* spawn.h - turns a new process into the program that `exec` runs: execve() with the descriptors
 * and signals that raftctl started with. Allocates nothing. */
#ifndef RAFTD_SUPERVISOR_PROCESS_SPAWN_H
#define RAFTD_SUPERVISOR_PROCESS_SPAWN_H

#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct spawn {
    /* The program and its arguments; borrowed, and ends with NULL. If it is empty, the process only
     * waits for a signal that ends it. NULL for a guardian without a program (guard.h). */
    char *const *argv;
    /* The mask that raftctl started with: signals that nohup or a shell's & blocked or ignored are
     * meant for the program. */
    sigset_t signal_mask;
    /* raftctl has a controlling terminal. The program then stays in raftctl's process group,
     * because only one group can use the terminal, and the rest of a pipeline or script needs it,
     * too. */
    bool has_terminal;
    bool is_job; /* otherwise the program is a service (rules/exit_wait.h) */
    /* raftctl's command line in memory, or NULL. See spawn_set_title(). */
    char *title;
    size_t title_size;
    /* Runs in the guardian if raftctl has died, when no process of the program is left. It has a
     * copy of raftctl's memory, but none of its descriptors, and no command line. May be NULL. */
    void (*on_raftctl_died)(void *arg);
    /* For a guardian without a program: kills what it guards instead, and returns false if nothing
     * is left. It is called repeatedly from the time of SIGKILL on, and may use only the memory
     * that pin.h lists. May be NULL. */
    bool (*kill_at_deadline)(void *arg);
    void *arg;
};

/* Gives this process another name, so that pkill and pkill -f find only raftctl itself. This
 * overwrites the command line, and so the strings of argv. */
void spawn_set_title(const struct spawn *s, const char *name);

/* Closes this descriptor and all higher ones, also where close_range() is missing or forbidden. */
void spawn_close_fds_from(int first);

/* Makes the kernel kill this process when `parent` ends. Returns false if the parent has already
 * ended, so that no signal will come. */
bool spawn_die_with_parent(pid_t parent);

/* Executes the program, unless `deadline` has passed. The program is killed when `parent` ends.
 * Returns only on failure, with an errno, or ETIME if it was too late. */
int spawn_exec(const struct spawn *s, pid_t parent, uint64_t deadline);

/* Searches for an executable program of this name, as execvp() does. Returns 0, or the errno with
 * which execvp() would fail. */
int spawn_find_program(const char *name);

/* The exit statuses for a program that cannot be executed, as env, nice and timeout give them. */
enum { SPAWN_NOT_RUNNABLE = 126, SPAWN_NOT_FOUND = 127 };
int spawn_errno_to_exit_status(int error);

#endif
