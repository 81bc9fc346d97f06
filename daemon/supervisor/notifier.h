/* notifier.h - the subprocess `exec-notify`, which runs the script of --notify for each new role,
 * one after the other. It skips roles that were superseded while a slow script ran.
 *
 * The script may be what stops the service. So the notifier is also a resource: unless the holder
 * has failed or lost its lock, the release waits until the script for BACKUP has ended or timed
 * out. Threads: one. */
#ifndef RAFTD_SUPERVISOR_NOTIFIER_H
#define RAFTD_SUPERVISOR_NOTIFIER_H

#include "supervisor/process/resource.h"
#include "supervisor/process/subprocess.h"

struct notifier {
    struct resource resource;
    bool delays_release;      /* the script for BACKUP has yet to end */
    mono_ms warn_of_delay_at; /* when to print that the release is waiting; 0 once printed */
    const struct resource_context *context;
    struct subprocess subprocess;
    const char *role;     /* the most recent role */
    bool has_unsent_role; /* the role has not been sent to a subprocess yet */
    bool
        has_old_subprocess; /* the subprocess has the options from before a reload, and is ending */
    mono_ms renotified_at;  /* the last `renotify_at` of the context that was handled */
    pid_t *shared_pid;      /* the subprocess, in memory that the guardian shares; may be NULL */
    pid_t predecessor_pid;  /* the subprocess of a raftctl that has died; 0 if none */
};

void notifier_open(struct notifier *n);      /* call before starting the guardian */
void notifier_take_over(struct notifier *n); /* in the guardian, after raftctl has died */
/* call after each step */
void notifier_update_role(struct notifier *n, const struct resource_context *c);
/* Ends the subprocess after its current script, so that the next role is notified with the reloaded
 * options. */
void notifier_reload(struct notifier *n);
void notifier_finish(struct notifier *n);

/* Returns for how long the scripts can delay a release, if --notify-timeout limits them. */
uint64_t notifier_max_delay_ms(const struct invocation *inv);

#endif
