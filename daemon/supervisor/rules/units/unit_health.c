#include "supervisor/rules/units/unit_health.h"

#include <string.h>

#include "base/human.h"
#include "base/minmax.h"
#include "base/shell.h"
#include "supervisor/rules/step.h"

enum {
    EMPTY_MS = 500,     /* for systemd to notice that an active service has no process */
    LASTS_MS = 5000,    /* after a crash, a run counts as good from this age */
    TIMEOUT_MS = 20000, /* for systemd's restarts to give such a run */
    CRASHES_MAX = 3,
    FORGIVEN_MS = 60000, /* a run of this length forgives earlier crashes */
};

static enum unit_health_state health_state_of_unit(const struct unit *u)
{
    if (unit_awaits_restart(u)) {
        return UNIT_HEALTH_WAITS;
    }
    if (!unit_is_active(u)) {
        return unit_is_down(u)       ? UNIT_HEALTH_DOWN
               : unit_is_stopping(u) ? UNIT_HEALTH_STOPS
                                     : UNIT_HEALTH_STARTS;
    }
    if (unit_is_daemon(u) && !u->has_processes) {
        return UNIT_HEALTH_EMPTY;
    }
    return strstr(u->freezer_state, "frozen") ? UNIT_HEALTH_FROZEN : UNIT_HEALTH_RUNS;
}

/* Records the end of a run that systemd restarts. An exit with 0 is no crash, because some programs
 * exit after a while so that systemd starts them afresh. */
static void record_unit_exit(struct unit_health *l, const struct unit *u, mono_ms now)
{
    const bool is_crash = strcmp(u->result, "success") != 0;

    l->first_exit_at = l->first_exit_at ? l->first_exit_at : now;
    l->must_prove_stable = is_crash || !l->was_last_run_stable;
    l->was_last_run_stable = false;
    l->first_crash_at = l->crashes ? l->first_crash_at : now;
    l->crashes += is_crash;
    l->last_exit_cause = unit_failure_cause(u, CAUSE_UNIT_FAILED);
    STEP_PRINT(l->result, "%s%s%s", is_crash ? " (" : "", is_crash ? u->result : "",
               is_crash ? ")" : "");
}

static void record_unit_uptime(struct unit_health *l, mono_ms seen_at)
{
    l->was_last_run_stable = seen_at >= l->state_since + LASTS_MS;
    l->first_exit_at = l->was_last_run_stable || !l->must_prove_stable ? 0 : l->first_exit_at;
    l->has_worked |= !l->first_exit_at;
    l->crashes = seen_at >= l->state_since + FORGIVEN_MS ? 0 : l->crashes;
}

/* Updates the history from the unit's current state. Returns true if the unit has ended since the
 * last report, and systemd restarts it or has done so. A manual restart does not count, because it
 * sets the number of restarts to 0. */
static bool update_history(struct unit_health *l, const struct unit *u, mono_ms seen_at,
                           mono_ms now)
{
    const enum unit_health_state state = health_state_of_unit(u);
    const bool is_new = state != l->state || strcmp(l->invocation_id, u->invocation_id) != 0;
    const bool was_missed = l->state != UNIT_HEALTH_WAITS && u->restarts[0] > '0' &&
                            strcmp(l->restarts, u->restarts) != 0;
    const bool has_ended = state == UNIT_HEALTH_WAITS ? is_new : was_missed;

    if (has_ended) {
        record_unit_exit(l, u, now);
    }
    l->state = state;
    l->state_since = is_new ? now : l->state_since;
    memcpy(l->invocation_id, u->invocation_id, sizeof l->invocation_id);
    memcpy(l->restarts, u->restarts, sizeof l->restarts);
    if (state == UNIT_HEALTH_RUNS) {
        record_unit_uptime(l, seen_at);
    }
    return has_ended;
}

void unit_health_begin(struct unit_health *l, const struct unit *u)
{
    *l = (struct unit_health){0};
    if (unit_is_active(u)) {
        memcpy(l->restarts, u->restarts, sizeof l->restarts);
    }
}

#define SAY(out, what, ...) ((out)->level = (what), STEP_PRINT((out)->why, __VA_ARGS__))

static void evaluate_down(struct unit_health *l, const struct unit *u,
                          const struct unit_health_rules *rules, struct unit_health_status *out)
{
    const bool may_idle = rules->is_on_demand && strcmp(u->condition_result, "no") != 0;

    if (unit_has_failed(u) || (!l->has_worked && !may_idle && !rules->is_optional)) {
        SAY(out, UNIT_HEALTH_HAS_FAILED, "%s %s %s (%s): see systemctl status %s", u->id,
            unit_has_failed(u) ? "has" : "is", u->active_state, u->result,
            shell_quote_operand(u->id).text);
    } else if (l->has_worked && !rules->is_on_demand) {
        SAY(out, UNIT_HEALTH_WAS_STOPPED, "%s has stopped: see systemctl status %s", u->id,
            shell_quote_operand(u->id).text);
    }
    l->first_exit_at = 0;
}

/* Sets `out` to failed if systemd's restarts have not kept the unit up within the timeout. It is
 * called only between runs, so a run that is under way always gets its chance. */
static void evaluate_restarts(const struct unit_health *l, const struct unit *u,
                              const struct unit_health_rules *rules, mono_ms now,
                              struct unit_health_status *out)
{
    const uint64_t timeout_ms = max_u64(TIMEOUT_MS, rules->start_timeout_ms);
    const mono_ms since = l->crashes >= CRASHES_MAX ? l->first_crash_at : l->first_exit_at;

    if (now >= since + timeout_ms) {
        SAY(out, UNIT_HEALTH_HAS_FAILED, "%s has not stayed up for %s%s: see systemctl status %s",
            u->id, human_duration_text(now - since).text, l->result,
            shell_quote_operand(u->id).text);
    }
}

static void evaluate_timeouts(const struct unit_health *l, const struct unit *u,
                              const struct unit_health_rules *rules, mono_ms now,
                              struct unit_health_status *out)
{
    const uint64_t age_ms = now - l->state_since;

    if (l->state == UNIT_HEALTH_STARTS && rules->start_timeout_ms &&
        age_ms >= rules->start_timeout_ms) {
        SAY(out, UNIT_HEALTH_HAS_FAILED, "%s has not started within %s (see --check-start)", u->id,
            human_duration_text(rules->start_timeout_ms).text);
        out->cause = unit_timeout_cause(u, rules->start_timeout_ms);
    } else if (l->state == UNIT_HEALTH_STOPS &&
               age_ms >= max_u64(rules->stop_timeout_ms, TIMEOUT_MS)) {
        SAY(out, UNIT_HEALTH_HAS_FAILED, "%s has been stopping for %s (see --grace)", u->id,
            human_duration_text(age_ms).text);
    } else if (l->state == UNIT_HEALTH_EMPTY &&
               rules->last_polled_at >= l->state_since + EMPTY_MS) {
        SAY(out, UNIT_HEALTH_HAS_FAILED, "%s is active, but has no process that could be killed",
            u->id);
    } else if (l->state == UNIT_HEALTH_EMPTY && !rules->is_on_demand && age_ms >= TIMEOUT_MS) {
        SAY(out, UNIT_HEALTH_HAS_FAILED, "%s has no process, and systemd does not answer", u->id);
    }
}

/* Returns true if the unit's current state is not worth reporting as a problem: it starts on
 * demand, or has only just lost its processes. systemd usually says within milliseconds why a
 * service has no process. */
static bool is_state_tolerated(const struct unit_health *l, const struct unit_health_rules *rules,
                               mono_ms now)
{
    if (rules->is_on_demand) {
        return l->state != UNIT_HEALTH_FROZEN;
    }
    return l->state == UNIT_HEALTH_EMPTY && l->has_worked && now < l->state_since + EMPTY_MS / 2;
}

void unit_health_evaluate(struct unit_health *l, const struct unit *u,
                          const struct unit_health_rules *rules, mono_ms now,
                          struct unit_health_status *out)
{
    static const char *const troubles[UNIT_HEALTH_DOWN + 1] = {[UNIT_HEALTH_STARTS] = "is starting",
                                                               [UNIT_HEALTH_STOPS] = "is stopping",
                                                               [UNIT_HEALTH_EMPTY] =
                                                                   "has no process",
                                                               [UNIT_HEALTH_FROZEN] = "is frozen"};
    const bool is_other = l->invocation_id[0] && strcmp(l->invocation_id, u->invocation_id) != 0;
    const bool has_ended = update_history(l, u, rules->last_polled_at, now);

    *out = (struct unit_health_status){
        .is_restarting = !rules->is_on_demand && (is_other || (l->state != UNIT_HEALTH_RUNS &&
                                                               l->state != UNIT_HEALTH_DOWN &&
                                                               l->state != UNIT_HEALTH_FROZEN))};
    if (l->state == UNIT_HEALTH_DOWN) {
        evaluate_down(l, u, rules, out);
    } else if (l->first_exit_at) {
        SAY(out, UNIT_HEALTH_AILS, "%s has ended%s, and systemd restarts it", u->id, l->result);
        out->cause = l->last_exit_cause;
    } else if (troubles[l->state] && !is_state_tolerated(l, rules, now)) {
        SAY(out, UNIT_HEALTH_AILS, "%s %s", u->id, troubles[l->state]);
    }
    if (l->first_exit_at && (has_ended || l->state == UNIT_HEALTH_WAITS)) {
        evaluate_restarts(l, u, rules, now, out);
    }
    evaluate_timeouts(l, u, rules, now, out);
    if (out->level > UNIT_HEALTH_AILS && !out->cause.code) {
        out->cause = unit_failure_cause(
            u, out->level == UNIT_HEALTH_WAS_STOPPED ? CAUSE_UNIT_STOPPED : CAUSE_UNIT_FAILED);
    }
}
