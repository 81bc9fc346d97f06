/* Adds the list of problems and the cluster's health to a status. */
#include <stdio.h>

#include "raftd/show/application_list.h"
#include "raftd/show/show.h"

static void put_application(const void *status, const struct table_column *column,
                            const struct service_record *record, struct buf *out)
{
    application_list_put_outage(status, column, record, out);
}

/* Sets h->is_starting if the health may be bad only because this node has just started, and may add
 * a remark to `line`. For a node that has just joined, `fragile` counts too, because its vote may
 * end that state. */
static void flag_recent_start(struct server *s, struct report_health *h, struct buf *line)
{
    h->is_starting = show_is_starting(s) &&
                     h->result.status >= (s->joined_at ? HEALTH_FRAGILE : HEALTH_DEGRADED);
    if (h->is_starting && !node_awaits_entries(s->node)) {
        buf_put_str(line, "; this node has just started");
    }
}

void show_problems(struct server *s, const struct lock_scan *locks, bool shows_locks,
                   struct report_status *out)
{
    const struct scan_input in = {.now = s->now,
                                  .wall_ms = mono_wall_ms(),
                                  .hides_locks = !shows_locks,
                                  .listed = &s->config->locks,
                                  .locks = locks,
                                  .failures = &s->failures,
                                  .disk = server_disk_status(s),
                                  .free_bytes = out->free_bytes,
                                  .reserve_bytes = out->reserve_bytes,
                                  .put_application = put_application,
                                  .proving_ms = out->application.proving_ms,
                                  .arg = out};
    struct report_health *h = &out->health;
    struct scan_result result;
    struct buf line = BUF_INIT;

    out->application.view = (struct service_view){.node = s->node, .now = (service_time)s->now};
    problem_scan_run(&s->problems.scan, s->node, &in, &result, &line);
    s->problems.steps = locks->steps;
    out->problems = result.problems;
    out->now_ms = in.wall_ms;
    out->voters = result.members.voters;
    out->majority = result.members.need;
    out->tally = result.members.tally;
    h->result = result.health;
    h->unlinked = result.tolerance_lost_to_links;
    h->is_unsettled = result.is_unsettled;
    h->reported_by = result.members.by;
    h->age_ms = h->reported_by ? result.members.age_ms : REPORT_UNKNOWN;
    memcpy(h->differences, result.differences, sizeof h->differences);
    out->application.view.has_report = !result.problems.is_partial;
    application_list_add_records(out, node_services(s->node), result.applications_down);
    flag_recent_start(s, h, &line);
    (void)snprintf(h->summary, sizeof h->summary, "%s", buf_str(&line));
    buf_done(&line);
}
