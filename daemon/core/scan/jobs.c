/* The problems of the jobs of raftctl once. */
#include <inttypes.h>

#include "core/native/once.h"
#include "core/scan/scan_context.h"

/* Returns the time since the wall-clock time `at_ms`. A job's record survives a reboot, so its
 * times are on the wall clock. */
static uint64_t age_of(const struct scan_context *l, uint64_t at_ms)
{
    return l->in->wall_ms > at_ms ? l->in->wall_ms - at_ms : 0;
}

struct jobs {
    const struct scan_context *scan;
    uint32_t count;
};

static bool find_of_job(void *arg, const struct run_record *r)
{
    enum { JOBS_MAX = 10000 }; /* a scan has to be quick */
    struct jobs *jobs = arg;
    const struct scan_context *l = jobs->scan;
    const struct run_result result = run_result(node_state(l->node), r);
    const struct problem_draft draft = {.code = PROBLEM_JOB_FAILED,
                                        .subject = cursor_over(r->name, r->name_size),
                                        .age_ms = age_of(l, r->began_ms + r->took_ms)};

    if (result.failures == 1) {
        problem_add(l->list, &draft, "the job %s has failed on %s",
                    problem_name(draft.subject).text,
                    problem_name(cursor_over(r->host, r->host_size)).text);
    } else if (result.failures) {
        problem_add(l->list, &draft, "the job %s has failed %" PRIu32 " times in a row",
                    problem_name(draft.subject).text, result.failures);
    }
    return ++jobs->count < JOBS_MAX;
}

void jobs_find_problems(const struct scan_context *l)
{
    if (!l->list->is_partial) {
        runs_each(node_state(l->node), find_of_job, &(struct jobs){.scan = l});
    }
}
