/* notifier.h - the aide `exec-notify`, which runs the script of --notify for each new role, one after the
 * other. It skips roles that a slow script has outlasted. Nothing waits for it, except the exit of
 * raftctl. Threads: one. */
#ifndef RAFTD_SUPERVISOR_NOTIFIER_H
#define RAFTD_SUPERVISOR_NOTIFIER_H

#include "supervisor/process/aide.h"
#include "supervisor/process/resource.h"

struct notifier {
    const struct scene *scene;
    struct aide aide;
    const char *role;      /* the last one */
    bool is_due;           /* no aide has got it yet */
    bool is_outdated;      /* the aide has the options from before a reload, and is ending */
    mono_ms renotified_at; /* the last `renotify_at` of the scene that was obeyed */
    pid_t *published;      /* the aide, in memory that the guardian shares; may be NULL */
    pid_t predecessor;     /* the aide of a raftctl that has died; 0: none */
};

void notifier_open(struct notifier *n);      /* before the guardian is started */
void notifier_take_over(struct notifier *n); /* in the guardian, after raftctl has died */
void notifier_follow(struct notifier *n, const struct scene *c); /* after each step */
/* The next role gets the new options. */
void notifier_reload(struct notifier *n);
void notifier_finish(struct notifier *n);

#endif
