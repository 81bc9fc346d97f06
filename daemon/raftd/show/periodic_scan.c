/* Scans for problems twice a second, so that their start times, their history and the log do not
 * depend on whether a client asks. */
#include "raftd/show/show.h"

/* A scan of many locks is expensive, so the next one waits 1 ms for this many steps. */
enum { SCAN_STEPS_PER_MS = 8 };

static void put_reached_limits(const struct report_limit *limits, uint32_t count, struct buf *out)
{
    for (uint32_t i = 0; i < count; i++) {
        if (limits[i].is_reached) {
            buf_printf(out, "%s%s", out->size ? ", " : "it has refused clients at its limit for ",
                       limits[i].name);
        }
    }
}

/* Sets or clears the finding that reports to the other members that this node has refused clients
 * at a limit. */
static void report_reached_limits(struct server *s, const struct report_status *status)
{
    struct buf detail = BUF_INIT;

    put_reached_limits(status->admin_limits, status->admin_limits_count, &detail);
    put_reached_limits(status->api_limits, status->api_limits_count, &detail);
    node_set_finding(s->node, PROBLEM_LIMIT_REACHED, detail.size ? buf_str(&detail) : NULL);
    buf_done(&detail);
}

void show_scan_problems_if_due(struct server *s)
{
    struct report_status status;

    if (s->now < s->problems.next_scan_at) {
        return;
    }
    show_collect_status(s, true, &status);
    report_reached_limits(s, &status);
    s->problems.list = status.problems;
    s->problems.next_scan_at =
        s->now + max_u32(SCAN_INTERVAL_MS, s->problems.last_lock_scan_steps / SCAN_STEPS_PER_MS);
    show_update_problem_history(s);
}
