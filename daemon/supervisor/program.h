/* program.h - the last resource: the program, which runs under its guardian (process/guard.h). Without
 * a command, it is a process that waits for a signal. Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROGRAM_H
#define RAFTD_SUPERVISOR_PROGRAM_H

#include "supervisor/process/resource.h"

struct program {
    struct resource resource;
    int terminal; /* the controlling one; -1: none */
    bool was_in_foreground;
    bool is_absent, has_run;
    mono_ms started_at;
    bool has_noted_wait;  /* for the descendants of a job */
    bool was_interrupted; /* a SIGINT has come during the stop */
    unsigned reported;    /* a bit for each type of event */
    struct retry look;    /* at the control groups of its processes */
};

/* Checks that this host can watch a program, and catches the signals that end raftctl. *absent is as
 * in struct supervisor_settings. 0, or the error. */
int program_open(struct program *p, struct resource_context *c, const char **absent,
                 struct ctl_error *e);

/* After a release, if raftctl returns to the line. */
void program_forget(struct program *p, struct resource_context *c);

/* After the last release. Ends the guardians, and raftctl if a signal was meant to. */
void program_close(const struct program *p, struct resource_context *c);

/* For the program and its checks. 0, or the error. */
int program_set_environment(const struct resource_context *c, struct ctl_error *e);

#endif
