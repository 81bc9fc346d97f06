/* once.h - the results of the runs of a job. Threads: that of the state. */
#ifndef RAFTD_CORE_NATIVE_ONCE_H
#define RAFTD_CORE_NATIVE_ONCE_H

#include "base/jw.h"
#include "core/state/runs.h"

struct run_result {
    const char *state;             /* of the last run, as in its JSON */
    uint64_t last_success_ms;      /* the end of the last successful run; 0 if none is known */
    uint32_t consecutive_failures; /* runs since then that failed, died or were not started */
};

struct run_result run_compute_result(const struct state *state, const struct job_run_record *r);
void run_put_json(struct jw *j, const char *key, const struct state *state,
                  const struct job_run_record *r);

enum { RUN_LIST_MAX = 256, RUN_LIST_HOST_MAX = 100 };

struct run_list { /* for unprivileged clients; borrows from the state until it changes */
    const struct state *state;
    uint32_t limit, count;            /* of rows. The limit is at most RUN_LIST_MAX */
    uint64_t total_jobs, failed_jobs; /* numbers of jobs, including those without a row */
    struct job_run_record rows[RUN_LIST_MAX];
};

/* Fills a list with the last run of each job, failed jobs first. The caller sets `state` and
 * `limit`, and zeroes the rest. It reads all records. */
void run_list_fill(struct run_list *l);

#endif
