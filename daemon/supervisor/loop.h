/* loop.h - the event loop that runs a supervisor (supervisor/rules/supervisor.h) until it is done.
 * It has the only poll() of a holder. Threads: one. */
#ifndef RAFTD_SUPERVISOR_LOOP_H
#define RAFTD_SUPERVISOR_LOOP_H

#include "supervisor/reload.h"
#include "supervisor/service.h"
#include "supervisor/uplink.h"

struct loop_plan { /* all pointers are borrowed */
    const struct ctl *ctl;
    const struct invocation *invocation;
    struct supervisor_settings settings; /* the loop fills in the traits and the texts */
    struct resource
        *resources[SUPERVISOR_RESOURCES_MAX]; /* the loop adds the notifier and the program */
    bool is_job;                              /* as in struct spawn */
    struct candidate_facts candidate;
    struct exec_identity exec;
    struct service *service; /* may be NULL */
    /* may be NULL. A reload changes the lock's facts and the times of `settings` */
    struct lock_reload *reload;
    struct query_answer
        orphaned_entry; /* `lease` and `revision` of a killed raftctl to clean up after; or zeros */
};

void loop_plan_add_resource(struct loop_plan *plan, struct resource *r); /* NULL is ignored */

/* Runs the supervisor until it is done. Returns the exit status, or a negative error with the
 * status in `e`. Does not return if a signal ends raftctl. */
int loop_run(const struct loop_plan *plan, struct ctl_error *e);

#endif
