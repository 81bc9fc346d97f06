#include "raftctl/cluster/health_check.h"

#include <inttypes.h>
#include <string.h>

#include "base/minmax.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/output.h"
#include "client/terminal.h"
#include "client/wait.h"
#include "core/node/types.h"
#include "raftctl/cluster/problems.h"

enum {
    POLL_MS = 50,
    START_MS = 2000, /* the longest wait for a raftd that has just started; `health` waits longer */
};

/* ---- The health status ---- */

struct health health_from_status(const json_t *status, struct buf *line)
{
    const json_t *reported = json_object_get(status, "health");
    const char *summary = answer_text(reported, "summary");
    struct health h = {.status = HEALTH_DEGRADED,
                       .tolerated_failures = answer_number(reported, "tolerates", 0)};

    for (enum health_status s = HEALTH_HEALTHY; s < HEALTH_STATUS_COUNT; s++) {
        h.status = answer_text_equals(reported, "status", health_status_name(s)) ? s : h.status;
    }
    buf_put_str(line, summary ? summary : health_status_name(h.status));
    return h;
}

struct health health_headline_from_status(const json_t *status, struct buf *line)
{
    const char *headline = answer_text(json_object_get(status, "health"), "headline");
    const size_t begin = line->size;
    const struct health h = health_from_status(status, line);

    if (headline) {
        line->size = begin;
        buf_put_str(line, headline);
    }
    return h;
}

enum severity_colour health_severity_colour(const json_t *status, const struct health *h)
{
    static const enum severity_colour tones[HEALTH_STATUS_COUNT] = {
        [HEALTH_HEALTHY] = TONE_GOOD,     [HEALTH_FRAGILE] = TONE_WARNING,
        [HEALTH_DEGRADED] = TONE_WARNING, [HEALTH_NO_LEADER] = TONE_BAD,
        [HEALTH_NO_QUORUM] = TONE_BAD,    [HEALTH_NOT_MEMBER] = TONE_WARNING};

    return problems_count_critical(status) ? TONE_BAD : tones[h->status];
}

void verdict_put_json(enum severity_colour tone, const char *text, struct buf *out)
{
    static const char *const colours[] = {[TONE_WARNING] = "\x1b[33m", [TONE_BAD] = "\x1b[31m"};
    const bool is_coloured = colours[tone] && terminal_has_colour();

    buf_put_str(out, is_coloured ? colours[tone] : "");
    terminal_put_safe(out, text);
    buf_put_str(out, is_coloured ? "\x1b[0m" : "");
}

/* ---- Right after a start ---- */

bool status_is_starting_up(const json_t *status)
{
    return answer_is_true(json_object_get(status, "health"), "starting");
}

/* Returns true if the result may be incomplete because raftd has just started: it has no leader, no
 * members, or a member that is not known to answer. An answer to `status` has its own flag for
 * this. */
static bool may_be_starting_up(int code, struct buf *answer)
{
    json_t *json = code ? NULL : answer_parse(answer);
    const json_t *members = json_object_get(json, "members");
    bool lacks = members && json_array_size(members) == 0;

    ANSWER_FOREACH (m, members) {
        lacks =
            lacks || (answer_is_true(m, "connected") ? json_is_false(json_object_get(m, "answers"))
                                                     : json_object_get(m, "connected") != NULL);
    }
    lacks = json_object_get(json, "health") ? status_is_starting_up(json) : lacks;
    json_decref(json);
    return lacks || code == -RD_ENO_LEADER;
}

/* Returns true if the node has run for longer than PEER_SLOW_CALL_MS without getting a role from a
 * leader. Only `health` keeps waiting for such a node. */
static bool is_unreached_by_leader(const json_t *status)
{
    return !answer_text(status, "role") && !answer_text_equals(status, "state", "forming") &&
           answer_number(json_object_get(status, "process"), "uptime_ms", 0) > PEER_SLOW_CALL_MS;
}

/* This polls `overview`, because an answer to `status` is a leadership claim, and would delay a
 * handover. */
bool await_raftd_startup(struct ctl *ctl, uint32_t timeout_ms)
{
    const struct admin_request req = {.command = "overview", .timeout_ms = timeout_ms};
    const mono_ms until = ctl_deadline_in(min_u32(timeout_ms, START_MS));
    struct ctl_error ignored;

    for (;;) {
        json_t *overview = command_request_by_name(ctl, "top", req, &ignored);
        const json_t *status = json_object_get(overview, "status");
        const bool is_answered = status != NULL;
        const bool is_early = status_is_starting_up(status) && !is_unreached_by_leader(status);

        json_decref(overview);
        if (!is_early || !wait_before_retry(until, POLL_MS)) {
            return is_answered;
        }
    }
}

int request_after_raftd_startup(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                                struct ctl_error *e)
{
    const int code = command_request_plain(ctl, inv, answer, e);

    if (inv->given[OPT_LOCK] || !may_be_starting_up(code, answer) ||
        !await_raftd_startup(ctl, command_timeout(ctl, inv))) {
        return code;
    }
    answer->size = 0;
    return command_request_plain(ctl, inv, answer, e);
}

/* ---- health ---- */

const char health_details[] =
    "The command prints one line, and exits with 0 if the cluster is healthy. It exits with 1 and "
    "says why if the cluster is unhealthy, or if raftd is unreachable or does not answer within "
    "--timeout.\n\n"
    "A cluster is healthy if it has a leader, all members answer the leader and reach each other, "
    "their disks work, no problem is critical, and it tolerates the failure of any one voter. "
    "With one or two voters it is therefore never healthy, so use --tolerates 0. An outage of a "
    "service counts after 10s, or at once if an application keeps failing. The line also "
    "names the worst other warning, which does not affect the result. Each member reports the "
    "leader's result, or its own if there is no leader or it cannot apply the leader's "
    "changes.\n\n"
    "A bad result is reported at once, unless raftd has just started or joined. Before it reports "
    "a good result, the command waits while a service is within its allowed start time, and for "
    "about 2s if a link has just gone down. --timeout limits these waits. With --tolerates, "
    "services affect neither the wait nor the exit status, so use it in scripts for rolling "
    "restarts.\n\n"
    "On a terminal, the line is wrapped, and coloured unless NO_COLOR is set. --json lists all "
    "problems.\n\n"
    "With --plugin, the first line has the worst problem and performance data, followed by one "
    "line per problem. The exit status is 0 if there is no problem, and 1 for a warning or if the "
    "cluster tolerates fewer failures than --tolerates. It is 2 for a critical problem, a lost "
    "quorum or a raftd that does not answer, and 3 if the command line is wrong or this user may "
    "not connect. --timeout then defaults to 5s, and the command waits only for a raftd that has "
    "just started.";

/* Prints `out` as a line that is wrapped to the terminal's width, and frees it. */
static int print_wrapped_line(const struct ctl *ctl, struct buf *out, struct ctl_error *e)
{
    buf_put_u8(out, '\n');
    terminal_wrap(out, 0, 2, ctl->prints_json ? 0 : terminal_columns());
    return ctl_print_and_free(out, e);
}

/* Returns true if `health` should exit with 0. With --tolerates N, a degraded cluster passes if it
 * tolerates N failures, unless raftd has detected a second cluster. */
static bool health_check_passes(const struct invocation *inv, const json_t *status,
                                const struct health *h)
{
    if (!inv->given[OPT_TOLERATES] || answer_is_true(status, "two_clusters")) {
        return h->status == HEALTH_HEALTHY;
    }
    return h->status <= HEALTH_DEGRADED && h->tolerated_failures >= inv->number[OPT_TOLERATES];
}

static void put_health_json(const json_t *status, struct buf *out)
{
    json_t *reported = json_copy(json_object_get(status, "health"));

    (void)json_object_set(reported, "problems", json_object_get(status, "problems"));
    (void)json_object_set(reported, "problems_left_out",
                          json_object_get(status, "problems_left_out"));
    ctl_put_json_and_free(reported, out);
}

static int print_health(const struct ctl *ctl, const struct invocation *inv, const json_t *status,
                        struct ctl_error *e)
{
    struct buf line = BUF_INIT;
    struct buf out = BUF_INIT;
    struct health h = health_from_status(status, &line);

    if (ctl->prints_json) {
        put_health_json(status, &out);
    } else {
        verdict_put_json(health_severity_colour(status, &h), buf_str(&line), &out);
    }
    int code = print_wrapped_line(ctl, &out, e);
    buf_done(&line);
    return code ? code : !health_check_passes(inv, status, &h);
}

/* Prints the error `why` as the result of `health`, because scripts and containers read only that
 * line. Returns the exit status 1, or a negative code. */
static int print_error_as_health(const struct ctl *ctl, const struct ctl_error *why,
                                 struct ctl_error *e)
{
    const char *name = ctl_error_code_name(why->code);
    struct buf out = BUF_INIT;

    if (ctl->prints_json) {
        ctl_put_json_and_free(json_pack("{s:s, s:s, s:i, s:n, s:n}", "status", name, "summary",
                                        why->message, "tolerates", 0, "told_by", "age_ms"),
                              &out);
    } else {
        verdict_put_json(TONE_BAD, name, &out);
        terminal_printf(&out, ": %s", why->message);
    }
    int code = print_wrapped_line(ctl, &out, e);
    return code ? code : 1;
}

/* Returns the reason why a good health status is not final yet, or NULL if it is final. A link that
 * has just gone down is no alarm yet, but a script may be about to stop a voter. */
static const char *reason_to_wait(const struct invocation *inv, const json_t *status)
{
    const json_t *health = json_object_get(status, "health");

    if (answer_is_true(health, "unsettled") && options_number(inv, OPT_TOLERATES, 1) > 0) {
        return "a link between two followers has just gone down, and the cluster tolerates fewer "
               "failures without it";
    }
    return answer_is_true(health, "service_starting") && !inv->given[OPT_TOLERATES]
               ? "a service is still starting: raftctl status and raftctl locks show which one"
               : NULL;
}

static bool status_passes_health_check(const struct invocation *inv, const json_t *status)
{
    struct buf line = BUF_INIT;
    const struct health h = health_from_status(status, &line);

    buf_done(&line);
    return health_check_passes(inv, status, &h);
}

/* Runs the command `health`. A bad result is printed at once, unless raftd has just started; a good
 * one waits until it is final. */
int health_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    const mono_ms until = ctl_deadline_in(command_timeout(ctl, inv));
    struct ctl_error why = {0};

    for (;; (void)wait_before_retry(until, POLL_MS)) {
        struct admin_request req = {.timeout_ms = command_timeout(ctl, inv)};
        struct buf answer = BUF_INIT;

        if (command_request(ctl, command_find(ctl->command_table, "status"), &req, &answer, &why)) {
            return print_error_as_health(ctl, &why, e);
        }
        json_t *json = answer_parse(&answer);
        const bool has_time = mono_now_ms() < until,
                   is_passing = status_passes_health_check(inv, json);
        const char *question = is_passing ? reason_to_wait(inv, json) : NULL;
        const bool waits = question || (!is_passing && has_time && status_is_starting_up(json));
        const int code = waits  ? 0
                         : json ? print_health(ctl, inv, json, e)
                                : command_fail_invalid_json(ctl, e);
        json_decref(json);
        buf_done(&answer);
        if (!waits) {
            return code;
        }
        if (question && !has_time) {
            (void)ctl_fail(&why, -RD_ETIMEOUT, "%s. Try again in a few seconds", question);
            return print_error_as_health(ctl, &why, e);
        }
    }
}
