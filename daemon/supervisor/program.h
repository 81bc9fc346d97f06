/* program.h - the last resource: the program, which runs under its guardian (process/guard.h).
 * Without a command, it is a process that waits for a signal. Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROGRAM_H
#define RAFTD_SUPERVISOR_PROGRAM_H

#include "supervisor/process/resource.h"

struct program {
    struct resource resource;
    int terminal_fd; /* the controlling terminal; -1 if none */
    bool was_in_foreground;
    bool is_executable_missing, has_run;
    mono_ms started_at;
    bool has_printed_child_wait;  /* the wait for a job's descendants was printed */
    bool was_interrupted;         /* a SIGINT has come during the stop */
    unsigned reported_event_bits; /* a bit for each type of event that was reported */
    struct retry cgroup_poll;     /* when to check the control groups of its processes */
};

/* Initializes the program's resource, checks that this host can watch a program, and catches the
 * signals that end raftctl. Sets *absent to why the program cannot be run now, or to NULL. Returns
 * 0, or an error. */
int program_open(struct program *p, struct resource_context *c, const char **absent,
                 struct ctl_error *e);

/* Resets the program's state after a release, when raftctl rejoins the queue. */
void program_reset(struct program *p, struct resource_context *c);

/* Ends the guardians after the last release. If a signal was meant to end raftctl, it then ends
 * raftctl by that signal. */
void program_close(const struct program *p, struct resource_context *c);

/* Sets the RAFTD_* environment variables for the program and its checks. Returns 0, or an error. */
int program_set_environment(const struct resource_context *c, struct ctl_error *e);

#endif
