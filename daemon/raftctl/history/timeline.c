/* timeline.c - `history --all`: problems, failures, audit records and changes of the leader in one
 * chronological list. */
#include <inttypes.h>
#include <stdio.h>

#include "client/answer.h"
#include "client/call.h"
#include "client/output.h"
#include "client/service_text.h"
#include "raftctl/history/commands.h"
#include "raftctl/top/lists.h"
#include "raftctl/top/top.h"

int timeline_fill_request(const struct invocation *inv, struct admin_request *req,
                          struct ctl_error *e)
{
    if (!inv->given[OPT_ALL]) {
        return fill_history_request(inv, req, e);
    }
    (void)snprintf(req->command, sizeof req->command, "history-all");
    return inv->given[OPT_LOCK] ? ctl_fail(e, -RD_EUSAGE,
                                           "--all is about the whole cluster, so it cannot be used "
                                           "with --lock")
                                : 0;
}

/* ---- Sentences ---- */

static struct human_text duration_field_text(const json_t *row, const char *key)
{
    return human_duration_text(answer_number(row, key, 0));
}

static bool is_outage(const json_t *problem)
{
    return answer_text_equals(problem, "code", "application_down") ||
           answer_text_equals(problem, "code", "lock_down");
}

/* Appends a sentence about a past or current problem and its duration. A reported cause is
 * preferred to the summary, which is only the problem's text from when it began. */
static void put_problem(const json_t *answer, const json_t *problem, struct buf *out)
{
    const bool has_ended = json_is_integer(json_object_get(problem, "until_ms"));
    const char *subject = answer_text(problem, "subject");
    const json_t *cause = json_object_get(problem, "cause");

    (void)answer;
    if (subject && is_outage(problem)) {
        buf_printf(out, "%s %s down", subject, has_ended ? "was" : "has been");
    } else {
        buf_printf(out, "%s%s%s %s", answer_text_or_dash(problem, "code"), subject ? " of " : "",
                   subject ? subject : "", has_ended ? "lasted" : "has lasted");
    }
    buf_printf(out, " for %s%s%s",
               answer_is_true(problem, "start_unseen") || answer_is_true(problem, "end_unseen")
                   ? "at least "
                   : "",
               duration_field_text(problem, "length_ms").text, has_ended ? "" : " so far");
    if (answer_text_equals(problem, "consequence_of", "no_quorum")) {
        buf_put_str(out, ", because the cluster had no quorum");
    } else if (json_is_object(cause)) {
        service_put_failure_cause(cause, ": ", out);
    } else {
        buf_printf(out, " (%s)", answer_text_or_dash(problem, "summary"));
    }
}

static void put_failure(const json_t *answer, const json_t *failure, struct buf *out)
{
    (void)answer;
    buf_printf(out, "%s failed", answer_text_or_dash(failure, "subject"));
    service_put_failure_cause(json_object_get(failure, "cause"), ": ", out);
}

static void put_command_result(const json_t *record, struct buf *out)
{
    const char *error = answer_text(record, "error");

    if (answer_text_equals(record, "result", "succeeded")) {
        buf_printf(out, "succeeded in %s", duration_field_text(record, "took_ms").text);
    } else if (answer_text_equals(record, "result", "failed")) {
        buf_printf(out, "failed after %s with exit status %s%s%s",
                   duration_field_text(record, "took_ms").text,
                   answer_number_text(record, "status").text, error ? ", " : "",
                   error ? error : "");
    } else if (answer_is_true(record, "member_left")) {
        buf_put_str(out, "that member has left the cluster, and has reported no result");
    } else {
        buf_put_str(out, "no result is known");
    }
}

static void put_audit_record(const json_t *answer, const json_t *record, struct buf *out)
{
    const char *arguments = answer_text(record, "arguments"), *user = answer_text(record, "user");

    buf_printf(out, "%s%s%s,", answer_text_or_dash(record, "command"), arguments ? " " : "",
               arguments ? arguments : "");
    if (user) {
        buf_printf(out, " by %s", user);
    } else if (json_is_integer(json_object_get(record, "uid"))) {
        buf_printf(out, " by uid %s", answer_number_text(record, "uid").text);
    }
    buf_put_str(out, " on ");
    buf_put_str(out, answer_find_member_label(answer, answer_number(record, "member", 0),
                                              answer_text(record, "member_name"))
                         .text);
    buf_put_str(out, ": ");
    put_command_result(record, out);
}

static void put_leader_change(const json_t *answer, const json_t *change, struct buf *out)
{
    const uint64_t leader = answer_number(change, "leader", 0);

    if (leader) {
        buf_put_str(
            out, answer_find_member_label(answer, leader, answer_text(change, "leader_name")).text);
        buf_printf(out, " leads in term %s", answer_number_text(change, "term").text);
    } else {
        buf_put_str(out, "no leader is known");
    }
    if (json_is_integer(json_object_get(change, "gap_ms"))) {
        buf_printf(out, ", after %s without a leader", duration_field_text(change, "gap_ms").text);
    }
    buf_printf(out, ": %s", answer_text_or_dash(change, "reason"));
}

/* ---- The table ---- */

static const struct {
    const char *rows_field, *time_field;
    const char *kind; /* NULL to use the row's severity */
    void (*put_event_text)(const json_t *answer, const json_t *row, struct buf *out);
} sources[] = {{"orders", "at_ms", "admin", put_audit_record},
               {"changes", "at_ms", "leader", put_leader_change},
               {"failures", "since_ms", "failure", put_failure},
               {"past_problems", "since_ms", NULL, put_problem}};

/* Returns a new array of {at_ms, kind, text}, the oldest first. */
static json_t *collect_sorted_events(const json_t *answer)
{
    json_t *events = json_array();
    struct buf text = BUF_INIT;

    for (size_t i = 0; i < sizeof sources / sizeof *sources; i++) {
        ANSWER_FOREACH (row, json_object_get(answer, sources[i].rows_field)) {
            text.size = 0;
            sources[i].put_event_text(answer, row, &text);
            (void)json_array_append_new(
                events,
                json_pack("{s:o,s:s,s:s}", "at_ms",
                          ctl_json_number(answer_number(row, sources[i].time_field, 0)), "kind",
                          sources[i].kind ? sources[i].kind : answer_text_or_dash(row, "severity"),
                          "text", buf_str(&text)));
        }
    }
    json_t *sorted = list_sort_rows(events, &(struct list_order){.sort_field = "at_ms"}, false);
    json_decref(events);
    buf_done(&text);
    return sorted;
}

/* Removes the rows that had ended before `begin_ms`. */
static void drop_rows_ended_before(json_t *rows, const char *time, uint64_t begin_ms)
{
    for (size_t i = json_array_size(rows); i-- > 0;) {
        const json_t *row = json_array_get(rows, i);
        const bool lasts = json_is_null(json_object_get(row, "until_ms"));
        const uint64_t length_ms =
            answer_number(row, "length_ms", answer_number(row, "took_ms", 0));

        if (!lasts && answer_number(row, time, 0) + length_ms < begin_ms) {
            (void)json_array_remove(rows, i);
        }
    }
}

/* Sends the request of `history`, and removes the events before --since from the answer. raftctl
 * does that itself, because the request has no field for that time. */
int timeline_fetch(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                   struct ctl_error *e)
{
    const int code = command_request_plain(ctl, inv, answer, e);
    json_t *json = !code && inv->given[OPT_SINCE] ? answer_parse(answer) : NULL;
    const uint64_t now_ms = answer_number(json, "now_ms", 0), span_ms = inv->number[OPT_SINCE];

    if (json) {
        for (size_t i = 0; i < sizeof sources / sizeof *sources; i++) {
            drop_rows_ended_before(json_object_get(json, sources[i].rows_field),
                                   sources[i].time_field, now_ms > span_ms ? now_ms - span_ms : 0);
        }
        answer->size = 0;
        ctl_put_json_and_free(json, answer);
    }
    return code;
}

static void put_timeline(const json_t *answer, struct buf *out)
{
    static const char *const heads[] = {"TIME", "KIND", "EVENT", NULL};
    const uint64_t now_ms = answer_number(answer, "now_ms", 0);
    json_t *events = collect_sorted_events(answer);
    struct table t = {0};

    table_add_headings(&t, heads);
    ANSWER_FOREACH (event, events) {
        table_add_cell(&t, "%s", human_time_text(answer_number(event, "at_ms", 0), now_ms).text);
        table_add_cell(&t, "%s", answer_text_or_dash(event, "kind"));
        table_add_cell(&t, "%s", answer_text_or_dash(event, "text"));
    }
    table_render_and_free(&t, out);
    json_decref(events);
}

void timeline_render(const struct command_result *r, struct buf *out)
{
    if (r->inv->given[OPT_ALL]) {
        put_timeline(r->answer, out);
        return;
    }
    render_history(r, out);
    if (terminal_columns()) {
        buf_put_str(
            out,
            "GAP is only the changeover. For outages and admin commands: raftctl history --all\n");
    }
}
