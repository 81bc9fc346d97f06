/* loop.h - runs a supervisor (supervisor/rules/supervisor.h) until it is done: the only poll() of a
 * holder.
 * Threads: one. */
#ifndef RAFTD_SUPERVISOR_LOOP_H
#define RAFTD_SUPERVISOR_LOOP_H

#include "supervisor/reload.h"
#include "supervisor/service.h"
#include "supervisor/uplink.h"

struct loop_plan { /* all borrowed */
    const struct ctl *ctl;
    const struct invocation *inv;
    struct supervisor_settings settings; /* the loop fills in the traits and the texts */
    struct resource
        *resources[SUPERVISOR_RESOURCES_MAX]; /* the loop adds the notifier and the program */
    bool is_job;                              /* as in struct spawn */
    struct contestant_facts contestant;
    struct exec_facts exec;
    struct service *service; /* may be NULL */
    struct reload *reload;   /* may be NULL. It changes `contestant` and the times of `settings` */
    struct answer
        left; /* `lease` and `revision` of a raftctl that was killed; zeros: this is none */
};

void loop_plan_add(struct loop_plan *plan, struct resource *r); /* NULL is ignored */

/* The exit status, or an error with its status. It does not return if a signal ends raftctl. */
int loop_run(const struct loop_plan *plan, struct ctl_error *e);

#endif
