/* The problems of the jobs of raftctl once. */
#include <inttypes.h>

#include "core/native/once.h"
#include "core/scan/scan_context.h"

/* Returns the time since the wall-clock time `at_ms`. A job's record survives a reboot, so its
 * times are on the wall clock. */
static uint64_t wall_clock_age_ms(const struct scan_context *l, uint64_t at_ms)
{
    return l->in->wall_ms > at_ms ? l->in->wall_ms - at_ms : 0;
}

struct job_scan {
    const struct scan_context *scan;
    uint32_t count;
};

static bool add_problem_if_job_failed(void *arg, const struct job_run_record *r)
{
    enum { JOBS_MAX = 10000 }; /* a scan has to be quick */
    struct job_scan *jobs = arg;
    const struct scan_context *l = jobs->scan;
    const struct run_result result = run_compute_result(node_state(l->node), r);
    const struct problem_draft draft = {
        .code = PROBLEM_JOB_FAILED,
        .subject = cursor_over(r->job_name, r->name_size),
        .age_ms = wall_clock_age_ms(l, r->started_at_ms + r->duration_ms)};

    if (result.consecutive_failures == 1) {
        problem_add(l->problems, &draft, "the job %s has failed on %s",
                    problem_escape_name(draft.subject).text,
                    problem_escape_name(cursor_over(r->host, r->host_size)).text);
    } else if (result.consecutive_failures) {
        problem_add(l->problems, &draft, "the job %s has failed %" PRIu32 " times in a row",
                    problem_escape_name(draft.subject).text, result.consecutive_failures);
    }
    return ++jobs->count < JOBS_MAX;
}

void jobs_find_problems(const struct scan_context *l)
{
    if (!l->problems->lacks_leader_report) {
        runs_each(node_state(l->node), add_problem_if_job_failed, &(struct job_scan){.scan = l});
    }
}
