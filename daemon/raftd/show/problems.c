/* The list of problems and the verdict: for each status, and twice a second for their times. */
#include <stdio.h>

#include "raftd/show/application_list.h"
#include "raftd/show/show.h"

/* A look with many locks takes long, so it is then repeated less often. */
enum { LOOK_STEPS_PER_MS = 8 };

static void put_application(const void *status, const struct table_column *column, struct buf *out)
{
    application_list_put_down(status, column, out);
}

/* With the vote of a node that has just joined, the cluster may no longer be fragile. */
static void note_start(struct server *s, struct report_health *h, struct buf *line)
{
    h->is_starting = show_is_starting(s) &&
                     h->verdict.status >= (s->joined_at ? HEALTH_FRAGILE : HEALTH_DEGRADED);
    if (h->is_starting && !node_awaits_entries(s->node)) {
        buf_put_str(line, "; this node has just started");
    }
}

void show_problems(struct server *s, const struct lock_survey *locks, bool shows_locks,
                   struct report_status *out)
{
    const struct survey_input in = {.now = s->now,
                                    .wall_ms = mono_wall_ms(),
                                    .hides_locks = !shows_locks,
                                    .listed = &s->config->locks,
                                    .locks = locks,
                                    .disk = server_disk(s),
                                    .free_bytes = out->free_bytes,
                                    .reserve_bytes = out->reserve_bytes,
                                    .put_application = put_application,
                                    .proving_ms = out->application.proving_ms,
                                    .arg = out};
    struct report_health *h = &out->health;
    struct survey_result result;
    struct buf line = BUF_INIT;

    survey_look(&s->problems.survey, s->node, &in, &result, &line);
    s->problems.steps = locks->steps;
    out->problems = result.problems;
    out->now_ms = in.wall_ms;
    out->voters = result.members.voters;
    out->need = result.members.need;
    out->tally = result.members.tally;
    h->verdict = result.verdict;
    h->unlinked = result.unlinked;
    h->is_unsettled = result.is_unsettled;
    h->by = result.members.by;
    h->age_ms = h->by ? result.members.age_ms : REPORT_UNKNOWN;
    memcpy(h->differences, result.differences, sizeof h->differences);
    application_list_mark_down(out, result.applications_down);
    note_start(s, h, &line);
    (void)snprintf(h->line, sizeof h->line, "%s", buf_str(&line));
    buf_done(&line);
}

static void put_reached(const struct report_limit *limits, uint32_t count, struct buf *out)
{
    for (uint32_t i = 0; i < count; i++) {
        if (limits[i].is_reached) {
            buf_printf(out, "%s%s", out->size ? ", " : "it has refused clients at its limit for ",
                       limits[i].name);
        }
    }
}

/* Tells the other members if this one refuses clients. */
static void note_limits(struct server *s, const struct report_status *status)
{
    struct buf detail = BUF_INIT;

    put_reached(status->admin_limits, status->admin_limits_count, &detail);
    put_reached(status->limits, status->limits_count, &detail);
    node_set_finding(s->node, PROBLEM_LIMIT_REACHED, detail.size ? buf_str(&detail) : NULL);
    buf_done(&detail);
}

bool show_problems_turn(struct server *s)
{
    struct report_status status;

    if (s->now < s->problems.look_at) {
        return false;
    }
    show_status(s, true, &status);
    note_limits(s, &status);
    s->problems.list = status.problems;
    s->problems.look_at = s->now + max_u32(SURVEY_LOOK_MS, s->problems.steps / LOOK_STEPS_PER_MS);
    return true;
}
