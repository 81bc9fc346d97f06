/* route.h - the resource of --attach: a provider's route to this host. supervisor/rules/attach.h
 * decides, and process/attach_runner.h runs the script. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ROUTE_H
#define RAFTD_SUPERVISOR_ROUTE_H

#include "supervisor/process/attach_runner.h"
#include "supervisor/process/resource.h"
#include "supervisor/route_memo.h"

enum { ROUTE_WHY_SIZE = sizeof((struct attach_runner_report){0}).why + 64 };

struct route {
    struct resource resource;
    struct attach attach;
    struct route_memo memo;
    struct subprocess runner;
    pid_t group;                                           /* of the call that it runs; 0: none */
    struct attach_runner_order order;                      /* the last one */
    mono_ms overdue_at;                                    /* the runner has to report by then */
    char unheard[ROUTE_WHY_SIZE], unmoved[ROUTE_WHY_SIZE]; /* why the last such call has failed */
    char ailment[ROUTE_WHY_SIZE];                          /* as it was reported; "": none */
    mono_ms missed_at; /* a note says that the address is away since then; 0: none does */
};

/* Refuses options that do not fit --attach, or that need it. 0, or an error. */
int route_check_options(const struct invocation *inv, struct ctl_error *e);
void route_open(struct route *r, const struct invocation *inv); /* only with --attach */

#endif
