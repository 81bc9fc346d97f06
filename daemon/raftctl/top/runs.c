#include "raftctl/top/runs.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "client/answer.h"
#include "client/call.h"
#include "client/lock_name.h"
#include "client/output.h"
#include "raftctl/top/cells.h"

/* Adds the cell with a run's start time. It is in UTC. */
static void add_start_time_cell(struct table *t, const json_t *run)
{
    const time_t seconds = (time_t)(answer_number(run, "began_ms", 0) / 1000);
    char text[32] = "-";
    struct tm utc;

    if (gmtime_r(&seconds, &utc)) {
        (void)strftime(text, sizeof text, "%F %T UTC", &utc);
    }
    table_add_cell(t, "%s", text);
}

static void add_run_status_cell(struct table *t, const json_t *run)
{
    const char *state = answer_text_or_dash(run, "state");
    const uint64_t status = answer_number(run, "status", 0);

    if (strcmp(state, "died") == 0) {
        table_add_cell(t, "unknown: its host or raftctl died");
    } else if (status) {
        table_add_cell(t, "%s (exit %" PRIu64 ")",
                       strcmp(state, "not_started") == 0 ? "not started" : state, status);
    } else {
        table_add_cell(t, "%s", state);
    }
}

static void add_job_run_row(struct table *t, const json_t *run)
{
    cell_add_escaped_field(t, run, "name");
    cell_add_escaped_field(t, run, "host");
    add_start_time_cell(t, run);
    answer_duration_cell(t, run, "took_ms");
    add_run_status_cell(t, run);
}

static void render_job_runs(const struct command_result *r, struct buf *out)
{
    static const char *const heads[] = {"NAME", "HOST", "STARTED", "TOOK", "STATUS", NULL};
    const json_t *runs = json_object_get(r->answer, "runs");
    struct table t = {0};

    if (r->inv->given[OPT_FORGET]) {
        buf_put_str(out, "the last run is forgotten: the next timer runs the job\n");
        return;
    }
    if (runs && json_array_size(runs) == 0) {
        buf_put_str(out, "no run is recorded\n");
        return;
    }
    table_add_headings(&t, heads);
    for (size_t i = 0; i < (runs ? json_array_size(runs) : 1); i++) {
        add_job_run_row(&t, runs ? json_array_get(runs, i) : r->answer);
    }
    table_render_and_free(&t, out);
    if (answer_is_true(r->answer, "more")) {
        ctl_note(r->ctl, "there are more jobs than one answer holds: ask for the others by NAME");
    }
}

static int fill_job_runs_request(const struct invocation *inv, struct admin_request *req,
                                 struct ctl_error *e)
{
    (void)snprintf(req->command, sizeof req->command, "%s",
                   inv->given[OPT_FORGET] ? "forget-run" : "last-run");
    return inv->args_count ? lock_name_parse(inv->args[0], &req->key, e) : 0;
}

int job_runs_show_or_forget(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    const struct command plain = {.name = inv->command->name,
                                  .permission = inv->command->permission,
                                  .fill_request = fill_job_runs_request,
                                  .render_answer = render_job_runs};
    struct invocation asked = *inv;

    asked.command = &plain;
    return command_run(ctl, &asked, e);
}
