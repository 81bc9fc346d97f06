/* run_record.h - the resource of `once`: raftd's record of a run. It is up when raftd has recorded
 * the start, and down when it has recorded the end. Threads: one. */
#ifndef RAFTD_SUPERVISOR_RUN_RECORD_H
#define RAFTD_SUPERVISOR_RUN_RECORD_H

#include "supervisor/process/resource.h"

enum record_request { RECORD_IDLE, RECORD_BEGINS, RECORD_ENDS };

struct run_recorder {
    struct resource resource;
    struct ctl ctl;    /* with a connection of its own */
    struct blob *name; /* the name of the job; borrowed */
    struct admin_job_run run;
    mono_ms invoked_at;
    bool is_start_recorded; /* raftd has confirmed that this process runs the job */

    enum record_request request; /* the current request, which is repeated until answered */
    mono_ms give_up_at;
    struct retry retry;
    bool is_stop_requested;
};

void record_init(struct run_recorder *r, const struct ctl *ctl, const struct invocation *inv,
                 struct blob *name);

/* Returns a request to raftd about this run of the job, which raftd has to answer by `deadline`. */
struct admin_request record_build_request(const struct run_recorder *r, const char *command,
                                          mono_ms deadline);

#endif
