/* Runs the traces in tests/unit/supervisor/rules/traces. With --write, it writes their right sides
 * anew.
 *
 *      lock ttl=3000 resources=address,program                 a new supervisor at time 0
 *      1500 answer hold-lock holds fence=7 remaining=3000 -> STARTING, start address ...
 *
 * On the left are a time and an event. On the right are a new phase and the effects. `timer` has to
 * come at supervisor_next_timer_at(), unless it is `early` or `late`. With `status`, the role and
 * the status follow. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/err.h"
#include "supervisor/rules/supervisor.h"
#include "trace_files.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

enum { EPOCH = 1000000 };

static const char *const phases[] = {"OUTSIDE",  "WAITING",   "STARTING", "ACTIVE",
                                     "STOPPING", "RELEASING", "DONE"};
static const char *const queries[] = {"add-lease",    "enter-lock", "hold-lock", "watch-holder",
                                      "remove-lease", "hold",       "watch",     "release",
                                      "note-lock",    "move-lock",  "set-value"};
static const char *const events[] = {
    "timer", "signal", "orphaned", "fitness", "reload", "link-up", "link-down", "answer",
    "up",    "failed", "ails",     "stuck",   "ends",   "expired", "escaped",   "sigterm-forwarded",
    "down"};
static const char *const endings[] = {"released", "died",          "check-failed",
                                      "stopped",  "address-taken", "attach-timeout"};
static const char *const kinds[] = {"program", "check", "address", "unit"};
static const struct resource_traits traits[] = {
    {0},
    {.is_health_monitored = true},
    {.linger_ms = 2250},
    {.survives_cgroup = true, .is_health_monitored = true}};

static struct supervisor s;
static const char *resources[SUPERVISOR_RESOURCES_MAX];

/* ---- The left side ---- */

/* The first of the words that the line has; 0: none. */
static uint32_t choice(const char *line, const char *const *words, size_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (has(line, words[i])) {
            return i;
        }
    }
    return 0;
}

static void begin(const char *line)
{
    struct supervisor_settings settings = {.claim_kind = has(line, "lock") ? &claim_of_lock
                                                                           : &claim_of_leadership,
                                           .ttl_ms = number(line, "ttl=", 0),
                                           .grace_ms = number(line, "grace=", 2000),
                                           .wait_ms = number(line, "wait=", UINT64_MAX),
                                           .tries_once = has(line, "once"),
                                           .preferred_delay_ms = 30000,
                                           .rejoins_queue = has(line, "stays"),
                                           .polls_holder_start = has(line, "follows"),
                                           .retests_before_move = has(line, "consults"),
                                           .has_ready_script = has(line, "ready"),
                                           .max_check_age_ms = number(line, "doubt=", 0),
                                           .has_cpu_quota = has(line, "quota"),
                                           .has_high_cpu_priority = has(line, "priority"),
                                           .program = has(line, "no-cmd") ? NULL : "app",
                                           .socket = "the socket"};

    for (const char *at = strstr(line, "resources="); at; at = strchr(at + 1, ',')) {
        const char *name = at + strcspn(at, "=,") + 1;

        for (size_t k = 0; k < COUNT(kinds); k++) {
            if (strncmp(name, kinds[k], strlen(kinds[k])) == 0) {
                resources[settings.resources_count] = kinds[k];
                settings.resources[settings.resources_count++] = traits[k];
            }
        }
    }
    supervisor_init(&s, &settings, EPOCH);
}

static struct host_fitness fitness_of(const char *line, const char *text)
{
    if (text) {
        return (struct host_fitness){.status = FITNESS_UNFIT, .why = text};
    }
    return (struct host_fitness){.status = has(line, "unknown") ? FITNESS_UNKNOWN : FITNESS_FIT};
}

static struct supervisor_event event_of(const char *line, const char *text)
{
    const int code = has(line, "no-lease")  ? -RD_ENO_LEASE
                     : has(line, "passing") ? -RD_ENOT_READY
                     : has(line, "lasting") ? -RD_EINVALID
                                            : 0;

    return (struct supervisor_event){
        .type = choice(line, events, COUNT(events)),
        .resource_index = choice(line, resources, s.settings.resources_count),
        .stalled_ms = number(line, "stalled=", 0),
        .signal = 15,
        .fitness = fitness_of(line, text),
        .reload = {number(line, "grace=", 2000), number(line, "doubt=", 0), has(line, "consults"),
                   has(line, "ready"), has(line, "value"), 0, false},
        .check_error = has(line, "doubtful") ? "the check fails" : NULL,
        .stuck_unit_text = has(line, "leftover") ? text : NULL,
        .has_check_passed = has(line, "passed"),
        .has_check_failed = has(line, "for-good"),
        .answered_consultation = number(line, "consulted=", 0),
        .check_started_at = EPOCH + number(line, "began=", 0),
        .is_starting = has(line, "starting"),
        .prints_own_messages = has(line, "told"),
        .was_killed = has(line, "killed"),
        .is_exit_recorded = has(line, "recorded"),
        .error = {.code = code,
                  .exit_status = (int)number(line, "status=", 0),
                  .is_transient = has(line, "passing"),
                  .text = text,
                  .release_cause = choice(line, endings, COUNT(endings))},
        .answer = {.query_type = choice(line, queries, COUNT(queries)),
                   .has_more = has(line, "more"),
                   .lease = number(line, "lease=", 0),
                   .ttl_ms = number(line, "ttl=", 0),
                   .revision = number(line, "revision=", 0),
                   .holds_claim = has(line, "holds"),
                   .fence = number(line, "fence=", 0),
                   .remaining_ms = number(line, "remaining=", 0),
                   .election_timeout_ms = number(line, "election=", 0),
                   .cluster_id = has(line, "other-cluster") ? "b" : "a",
                   .holder_description = text ? text : "a host has it",
                   .is_asked_to_step_down = has(line, "asked"),
                   .is_duplicate_exec = has(line, "duplicate"),
                   .grace_limit_setting = has(line, "limited") ? "the timeout" : NULL,
                   .is_start_awaited = has(line, "awaited"),
                   .is_drained = has(line, "drained"),
                   .pause_description = has(line, "paused-here") ? "it is paused here"
                                        : has(line, "paused")    ? "it is paused"
                                                                 : NULL,
                   .is_paused_here = has(line, "paused-here"),
                   .has_better_candidate = has(line, "outdone"),
                   .is_last_resort = has(line, "last-resort"),
                   .is_preferred = has(line, "preferred"),
                   .failures_on_member = number(line, "failures=", 0),
                   .planned_move_id = number(line, "choice=", 0),
                   .is_evicted = has(line, "evicted")}};
}

/* ---- The right side ---- */

static void put_query(const struct raftd_query *q, struct buf *out)
{
    buf_printf(out, "send %s%s%s", queries[q->type], q->binds_to_cgroup ? " group" : "",
               q->is_service_ready ? " runs" : "");
    buf_printf(out, "%s%s%s%s", q->is_stopping ? " stops" : "",
               q->is_check_failing ? " doubtful" : "", q->has_passed_as_standby ? " proven" : "",
               q->is_stop_stuck ? " stuck" : "");
    buf_printf(out, "%s%s%s", q->has_failed_as_holder ? " tried" : "",
               q->is_failing_last_resort ? " failing" : "", q->is_holder_paused ? " paused" : "");
    buf_put_str(out, q->has_failed_check ? " check-failed" : q->has_failed ? " failed" : "");
    if (q->why_not_ready && q->why_not_ready[0]) {
        buf_printf(out, " '%s'", q->why_not_ready);
    }
    if (q->confirmed_move_id) {
        buf_printf(out, " confirms=%" PRIu64, q->confirmed_move_id);
    }
    if (q->fence) {
        buf_printf(out, " fence=%" PRIu64, q->fence);
    }
    if (q->type == QUERY_MOVE_LOCK || (s.tenure.stuck_alarm_lease && q->lease)) {
        buf_printf(out, " lease=%" PRIu64, q->lease);
    }
    if (q->linger_ms) {
        buf_printf(out, " linger=%" PRIu32, q->linger_ms);
    }
    if (q->type == QUERY_REMOVE_LEASE || q->type == QUERY_RELEASE) {
        buf_printf(out, " %s", endings[q->release_cause]);
    }
    buf_put_str(out, q->was_killed ? " killed" : "");
    if (q->only_if_revision) {
        buf_printf(out, " entry=%" PRIu64, q->only_if_revision);
    }
}

static void put_effect(const struct effect *e, const struct supervisor_effects *all,
                       struct buf *out)
{
    static const char *const words[] = {"connect", "disconnect", "",       "guard",     "start ",
                                        "stop ",   "deadline",   "note: ", "warning: ", ""};
    const struct deadline *d = &s.tenure.deadline;

    buf_put_str(out, words[e->type]);
    if (e->type == EFFECT_SEND) {
        put_query(&e->query, out);
    } else if (e->type == EFFECT_START || e->type == EFFECT_STOP) {
        buf_put_str(out, resources[e->resource_index]);
    } else if (e->type == EFFECT_PAUSE) {
        buf_put_str(out, s.tenure.is_paused ? "pause" : "resume");
    } else if (e->type == EFFECT_NOTE || e->type == EFFECT_WARNING) {
        buf_put_str(out, e->type == EFFECT_NOTE ? all->note : all->warning);
    }
    if (e->type == EFFECT_START || e->type == EFFECT_DEADLINE) {
        buf_printf(out, " term=%" PRId64 " kill=%" PRId64, (int64_t)(deadline_term_at(d) - EPOCH),
                   (int64_t)(deadline_kill_at(d) - EPOCH));
    }
}

static void step(const char *line, const char *text, struct buf *out)
{
    static struct supervisor_effects effects;
    const struct supervisor_event event = event_of(line, text);
    const mono_ms now = EPOCH + strtoull(line, NULL, 10), due = supervisor_next_timer_at(&s);
    const enum supervisor_phase before = s.phase;
    const uint64_t consultation = s.consultation_number;
    const char *comma = " -> ";

    if (event.type == EVENT_TIMER && !(has(line, "early")  ? now < due
                                       : has(line, "late") ? now > due
                                                           : now == due)) {
        buf_printf(out, " -> IT IS DUE AT %" PRId64, (int64_t)(due - EPOCH));
    }
    supervisor_step(&s, now, &event, &effects);
    if (s.phase != before) {
        buf_printf(out, "%s%s", comma, phases[s.phase]);
        comma = ", ";
    }
    for (uint32_t i = 0; i < effects.count; i++, comma = ", ") {
        buf_put_str(out, comma);
        put_effect(&effects.items[i], &effects, out);
    }
    if (s.consultation_number != consultation) {
        buf_printf(out, "%sconsultation %" PRIu64, comma, s.consultation_number);
        comma = ", ";
    }
    if (has(line, "status")) {
        char status[256];
        const char *role = supervisor_keepalived_role(&s);

        supervisor_describe(&s, status, sizeof status);
        buf_printf(out, "%s[%s] %s", comma, role ? role : "", status);
    }
    if (s.phase == PHASE_DONE) {
        buf_printf(out, ", exit %d%s%s", s.outcome.status, s.outcome.code ? ": " : "",
                   s.outcome.code ? s.outcome.message : "");
    }
}

static void run_line(const char *line, const char *text, struct buf *right)
{
    if (line[1] == 'l' || line[1] == 'e') {
        begin(line);
    } else {
        step(line, text, right);
    }
}

int main(int argc, char **argv)
{
    return trace_files_run(TRACES "/*.txt", argc, argv, run_line);
}
