/* route.h - the resource of --attach: a provider's route to this host. supervisor/rules/attach.h
 * decides, and process/attach_runner.h runs the script. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ROUTE_H
#define RAFTD_SUPERVISOR_ROUTE_H

#include "supervisor/process/attach_runner.h"
#include "supervisor/process/resource.h"
#include "supervisor/route_cache.h"

enum { ROUTE_WHY_SIZE = sizeof((struct attach_runner_report){0}).error_text + 64 };

struct route {
    struct resource resource;
    struct attach attach;
    struct route_cache cache;
    struct subprocess runner;
    pid_t script_process_group;           /* the process group of the running call; 0 if none */
    struct attach_runner_command command; /* the last command to the runner */
    mono_ms report_deadline;              /* the runner has to report by then */
    /* why the last `where` and the last `move` failed */
    char query_call_error[ROUTE_WHY_SIZE], move_error[ROUTE_WHY_SIZE];
    char unready_reason[ROUTE_WHY_SIZE]; /* the reported reason for not being ready; "" if none */
    mono_ms routed_away_since; /* when it was printed that the address is elsewhere; or 0 */
};

/* Rejects options that conflict with --attach, or that need it. Returns 0, or an error. */
int route_check_options(const struct invocation *inv, struct ctl_error *e);
void route_open(struct route *r, const struct invocation *inv); /* only with --attach */

#endif
