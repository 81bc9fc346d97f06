#include "supervisor/check.h"

#include <stdio.h>
#include <string.h>

#include "base/minmax.h"
#include "supervisor/lockfile/lock_file.h"
#include "supervisor/lockfile/script_text.h"
#include "supervisor/program.h"

enum {
    END_MS = 2000,     /* for the checker to kill the last check */
    FIRST_MS = 500,    /* a standby joins the queue after this time, even without a result */
    RESTART_MS = 1000, /* between two starts of a standby's checker */
    REFUSAL_MS = 3000, /* for a planned move to see why --ready has failed, also on slow disks */
    /* The default of --check-start for a lock that follows the leader. No member leads while the
     * applications stop for a handover, so it is longer than their grace period. */
    FOLLOW_MS = ADMIN_GRACE_DEFAULT_MS + 30000,
};

static const char has_died[] = "the process exec-check, which runs the check, has died";
static const struct cause not_run = {.code = CAUSE_CHECK_NOT_RUN};

/* Starts the subprocess that runs the check. Returns 0, or an error. It is started before the
 * program, so that the job does not count it as one of the program's processes. */
static int start_checker(struct check *c, const struct resource_context *context)
{
    c->task.ctl = context->ctl;
    c->task.spawn_settings = &context->spawn;
    c->started_at = mono_now_ms();
    c->retest_requested_at = 0;
    const int code = subprocess_start(&c->checker, checker_run, &c->task);
    if (code) {
        return ctl_fail(&c->resource.error, -RD_EINVALID, "cannot start the check: %s",
                        err_text(code));
    }
    c->resource.fds[0] = c->checker.socket;
    return 0;
}

/* Discards the checker's reports, and kills it if it is overdue. Returns true once the checker has
 * ended. */
static bool reap_checker(struct check *c)
{
    struct checker_report ignored;
    int code;

    while ((code = subprocess_receive(&c->checker, &ignored, sizeof ignored)) > 0) {
    }
    if (code < 0 || mono_now_ms() >= c->resource.next_poll_at) {
        subprocess_kill_and_reap(&c->checker);
        c->resource.fds[0] = -1;
    }
    return !c->checker.pid;
}

static void ask_checker_to_exit(struct check *c)
{
    subprocess_ask_to_exit(&c->checker);
    c->resource.fds[0] = c->checker.pid ? c->checker.socket : -1;
}

static void replace_checker(struct check *c)
{
    c->needs_new_checker = true;
    c->is_checker_outdated = c->checker.pid != 0;
    subprocess_ask_to_exit(&c->checker);
}

/* Returns true while an outdated checker is still ending. Its results are discarded, and the next
 * checker starts only after it. */
static bool awaits_outdated_checker(struct check *c)
{
    c->is_checker_outdated = c->is_checker_outdated && !reap_checker(c);
    return c->is_checker_outdated;
}

static void stop_check_resource(struct resource *r, struct resource_context *context)
{
    struct check *c = r->self;

    (void)context;
    ask_checker_to_exit(c);
    r->next_poll_at = ctl_deadline_in(c->checker.pid ? END_MS : 0);
}

/* ---- The check of a holder ---- */

/* Starts a holder's checker if there is a script, and reports the resource's state. Adding a check
 * to a running service does not make the service `starting` again. */
static void begin_checks(struct check *c, const struct resource_context *context)
{
    struct resource *r = &c->resource;

    c->needs_new_checker = false;
    c->notified_starts = 0;
    if (!c->task.script) {
        c->task.start_period_began_at = 0;
        c->task.has_passed = false;
        (void)resource_report(r, EVENT_UP);
    } else if (program_set_environment(context, &r->error) || start_checker(c, context)) {
        resource_report_error(r, EVENT_FAILED)->exit_status = SUPERVISOR_LOST;
        resource_report_cause(r, &not_run);
    } else if (!context->supervisor->tenure.has_become_ready) {
        resource_report(r, EVENT_UP)->is_starting = !c->task.has_passed && !c->task.follows_leader;
    }
}

static void start_holder_check(struct resource *r, struct resource_context *context)
{
    struct check *c = r->self;

    c->task.start_period_began_at = 0;
    c->task.has_passed = c->is_checker_outdated = false;
    begin_checks(c, context);
}

/* Notifies the checker that the program has started or restarted. raftctl tracks the start period,
 * too, so that a reload does not extend it. */
static void notify_checker_of_start(struct check *c, const struct resource_context *context)
{
    if (!c->task.start_period_began_at ||
        (c->seen_restart_count != context->unit_restart_count && c->task.has_passed)) {
        c->task.start_period_began_at = mono_now_ms();
        c->task.has_passed = false;
    }
    c->started_at = c->notified_starts ? c->started_at : mono_now_ms();
    c->seen_restart_count = context->unit_restart_count;
    c->notified_starts = 1 + context->unit_restart_count;
    subprocess_send(&c->checker, &context->job.process_group, sizeof context->job.process_group);
}

static void end_checks(struct check *c)
{
    subprocess_ask_to_exit(&c->checker);
    c->resource.fds[0] = -1;
}

/* Suspends the checks when the lock is paused or resumed, because a check could disturb the
 * operator's work. They begin anew after the pause. */
static void suspend_checks_on_pause(struct resource *r, struct resource_context *context)
{
    struct check *c = r->self;
    const pid_t none = 0;

    (void)context;
    if (!c->task.script) {
        (void)resource_report(r, EVENT_UP);
    } else if (r->fds[0] >= 0 && !c->is_checker_outdated) {
        subprocess_send(&c->checker, &none, sizeof none);
    }
    c->notified_starts = c->task.start_period_began_at = 0;
    c->task.has_passed = false;
}

static void handle_checker_report(struct check *c, const struct resource_context *context)
{
    struct resource *r = &c->resource;
    struct checker_report report;

    if (context->job.process_group && c->notified_starts != 1 + context->unit_restart_count &&
        !context->supervisor->tenure.is_paused && !context->are_units_resuming) {
        notify_checker_of_start(c, context);
    }
    const int code = subprocess_receive(&c->checker, &report, sizeof report);
    if (code > 0 && (!c->notified_starts ||
                     report.check_started_at < c->started_at)) { /* from before a pause */
        return;
    }
    if (code > 0 && report.result == CHECKER_PASSED) {
        c->task.has_passed = true;
        (void)resource_report(r, EVENT_UP);
    } else if (code) {
        const bool is_recoverable =
            code > 0 && (report.result == CHECKER_NOT_PASSED || c->task.keeps_daemons);

        (void)ctl_fail(&r->error, -RD_ENOT_READY, "%s", code > 0 ? report.why : has_died);
        struct error_details *trouble =
            resource_report_error(r, is_recoverable ? EVENT_CHECK_FAILED : EVENT_FAILED);
        trouble->hides_error_code = true;
        trouble->release_cause = ENDING_CHECK_FAILED;
        trouble->public_reason = PUBLIC_WHY_CHECK;
        trouble->failing_ms = code > 0 ? report.failing_ms : 0;
        resource_report_cause(r, code > 0 ? &report.cause : &not_run);
        if (is_recoverable) {
            r->pending_event.check_started_at = report.check_started_at;
            r->pending_event.has_check_failed = report.result == CHECKER_FAILED;
            c->task.has_passed = false;
        } else {
            end_checks(c);
        }
    }
}

/* Polls a holder's check in each pass of the loop. The checks end as soon as the program is asked
 * to stop, because it may then fail its check, and must still get its time to stop. */
static void poll_holder_check(struct resource *r, struct resource_context *context)
{
    struct check *c = r->self;

    if (r->next_poll_at != UINT64_MAX) {
        if (reap_checker(c)) {
            (void)resource_report(r, EVENT_DOWN);
        }
        return;
    }
    if (context->job.is_ending) {
        end_checks(c);
        return;
    }
    if (c->needs_new_checker && !awaits_outdated_checker(c) &&
        context->supervisor->phase < PHASE_STOPPING) {
        begin_checks(c, context);
    }
    if (r->fds[0] >= 0 && !c->needs_new_checker && !r->has_pending_event) {
        handle_checker_report(c, context);
    }
}

/* ---- The checks of a standby ---- */

static void record_standby_failure(struct check *c, const char *why)
{
    c->last_report =
        (struct checker_report){.result = CHECKER_NOT_PASSED, .check_started_at = c->started_at};
    (void)snprintf(c->last_report.why, sizeof c->last_report.why, "%.500s", why);
}

/* Records the result of a standby's check. A failed run for a planned move is kept for a while,
 * because a later run that passes is no answer to that move (A10). */
static void record_standby_result(struct check *c, const struct checker_report *report)
{
    if (report->move_check_started_at > c->last_report.move_check_started_at &&
        report->result != CHECKER_PASSED) {
        c->failed_move_check = *report;
        c->failed_move_valid_until = mono_now_ms() + REFUSAL_MS;
    }
    c->last_report = *report;
}

static void poll_standby_checker(struct check *c, const struct resource_context *context)
{
    struct checker_report report;
    int code = 0;

    if (!c->checker.pid && (c->needs_new_checker || mono_now_ms() >= c->started_at + RESTART_MS)) {
        c->needs_new_checker = false;
        if (start_checker(c, context)) {
            record_standby_failure(c, c->resource.error.message);
        }
    }
    while (c->checker.pid && (code = subprocess_receive(&c->checker, &report, sizeof report)) > 0) {
        record_standby_result(c, &report);
    }
    if (code < 0) {
        (void)reap_checker(c);
        record_standby_failure(c, has_died);
    }
}

/* Restarts the checker and discards its last result when the host is undrained, because the
 * maintenance may have broken what was checked. */
static void restart_checker_on_undrain(struct check *c, bool is_drained)
{
    if (c->was_drained && !is_drained) {
        replace_checker(c);
        c->last_report = (struct checker_report){0};
        c->started_at = mono_now_ms();
    }
    c->was_drained = is_drained;
}

/* Asks the checker for a fresh run of --ready when a planned move needs one, because the last
 * result may predate a fault (A10). A checker that is replaced meanwhile is asked again. */
static void request_retest_for_move(struct check *c, struct resource_context *context)
{
    const uint64_t wanted = context->supervisor->consultation_number;
    const pid_t request = 1;

    if (c->retest_requested_at && c->last_report.move_check_started_at >= c->retest_requested_at) {
        c->answered_consultation = c->requested_consultation;
    }
    if (c->answered_consultation != wanted &&
        (c->requested_consultation != wanted || !c->retest_requested_at) && c->checker.pid &&
        !c->is_checker_outdated) {
        c->requested_consultation = wanted;
        c->retest_requested_at = mono_now_ms();
        subprocess_send(&c->checker, &request, sizeof request);
    }
    resource_report_retest_done(context, c->answered_consultation);
}

/* Returns whether this standby is fit according to its check or --ready. After a reload, the last
 * result counts until the new checker has one. */
static struct host_fitness evaluate_fitness(struct resource *r, struct resource_context *context)
{
    struct check *c = r->self;

    restart_checker_on_undrain(c, context->supervisor->is_drained);
    if (!awaits_outdated_checker(c) && c->task.script) {
        poll_standby_checker(c, context);
    }
    if (!c->task.script) {
        c->last_report = (struct checker_report){0};
        return (struct host_fitness){.status = FITNESS_FIT};
    }
    const struct checker_report *counts =
        mono_now_ms() < c->failed_move_valid_until ? &c->failed_move_check : &c->last_report;
    const struct host_fitness result =
        resource_fitness(counts->check_started_at && counts->result == CHECKER_PASSED, counts->why,
                         c->task.mode == CHECKER_OF_READINESS ? "--ready fails" : PUBLIC_WHY_CHECK);
    const bool is_unknown = result.status == FITNESS_UNKNOWN;

    if (c->task.mode == CHECKER_OF_READINESS) {
        request_retest_for_move(c, context);
        return result;
    }
    if (c->task.follows_leader) {
        context->fitness.is_member_leader = result.status == FITNESS_FIT;
        return (struct host_fitness){.status = FITNESS_FIT};
    }
    if (is_unknown && mono_now_ms() < c->started_at + FIRST_MS) {
        return result;
    }
    context->fitness.check_error = is_unknown ? "the check has not ended yet" : result.why;
    /* A check that only a holder can pass may still pass for a moment on the previous one. */
    context->fitness.has_check_passed = result.status == FITNESS_FIT && !c->last_report.is_first;
    context->fitness.has_check_failed = result.status == FITNESS_UNFIT && !c->last_report.is_first;
    return (struct host_fitness){.status = FITNESS_FIT};
}

static void end_standby_checks(struct resource *r, struct resource_context *context)
{
    struct check *c = r->self;

    (void)context;
    ask_checker_to_exit(c);
    c->last_report = (struct checker_report){0};
    c->started_at = 0;
    (void)resource_report(r, EVENT_UP);
}

static void reap_standby_checker(struct resource *r, struct resource_context *context)
{
    (void)context;
    if (reap_checker(r->self) && r->next_poll_at != UINT64_MAX) {
        (void)resource_report(r, EVENT_DOWN);
    }
}

/* ---- The options ---- */

/* Returns the script that a checker of this mode runs, or NULL. A standby gets none if the lock has
 * a program or a unit, because those run only on the holder, so no standby could pass. */
static const char *script_for_mode(enum checker_mode mode, const struct invocation *inv)
{
    if (mode == CHECKER_OF_STANDBY && (inv->program_argv[0] || inv->units.count)) {
        return NULL;
    }
    return inv->text[mode == CHECKER_OF_READINESS ? OPT_READY : OPT_CHECK];
}

bool check_follows_leader(const struct invocation *inv)
{
    const char *script = script_for_mode(CHECKER_OF_STANDBY, inv);

    return script && script_is_leader_check(script);
}

/* Adjusts the rules for a lock that follows the leader. The candidate on the new leader requests
 * the lock by itself, so a holder that does not lead reports a failure only if that has not
 * happened within --check-start. */
static void relax_rules_for_handover(struct check_rules *rules, const struct invocation *inv)
{
    const uint64_t allowed_ms = options_number(inv, OPT_CHECK_START, FOLLOW_MS);

    rules->failure_threshold = max_u64(rules->failure_threshold, allowed_ms / rules->interval_ms);
    rules->start_period_ms = 0;
}

static void reload_check_options(struct resource *r, struct resource_context *context)
{
    static struct check next; /* too large for the stack */
    struct check *c = r->self;
    const char *script = c->task.script ? c->task.script : "";

    /* validated earlier */
    (void)check_open(&next, c->task.mode, context->invocation, &next.resource.error);
    const bool is_same = strcmp(script, next.task.script ? next.task.script : "") == 0 &&
                         memcmp(&c->task.rules, &next.task.rules, sizeof next.task.rules) == 0;
    c->task.script = next.task.script;
    c->task.rules = next.task.rules;
    c->task.follows_leader = next.task.follows_leader;
    if (!is_same) {
        replace_checker(c);
    }
}

int check_open(struct check *c, enum checker_mode mode, const struct invocation *inv,
               struct ctl_error *e)
{
    static const struct resource_kind of_holder = {.start = start_holder_check,
                                                   .poll = poll_holder_check,
                                                   .pause = suspend_checks_on_pause,
                                                   .stop = stop_check_resource,
                                                   .reload = reload_check_options};
    static const struct resource_kind of_standby = {.evaluate_fitness = evaluate_fitness,
                                                    .start = end_standby_checks,
                                                    .poll = reap_standby_checker,
                                                    .stop = stop_check_resource,
                                                    .reload = reload_check_options};
    const struct {
        uint64_t *value;
        enum option_id id;
        enum option_id also_used_by_option; /* the option besides --check that uses it */
    } settings[] = {{&c->task.rules.interval_ms, OPT_CHECK_INTERVAL, OPT_READY},
                    {&c->task.rules.timeout_ms, OPT_CHECK_TIMEOUT, OPT_READY},
                    {&c->task.rules.failure_threshold, OPT_CHECK_FAILURES, OPT_CHECK},
                    {&c->task.rules.start_period_ms, OPT_CHECK_START, OPT_UNIT}};

    *c = (struct check){.resource = {.kind = mode == CHECKER_OF_HOLDER ? &of_holder : &of_standby,
                                     .self = c,
                                     .traits.is_health_monitored = mode == CHECKER_OF_HOLDER},
                        .task = {.command_name = inv->command->name,
                                 .script = script_for_mode(mode, inv),
                                 .mode = mode,
                                 .keeps_daemons = !inv->program_argv[0] && !inv->units.count,
                                 .rules = check_rules_default}};
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        enum option_id id = settings[i].id;

        if (inv->given[id] && !inv->given[OPT_CHECK] &&
            !inv->given[settings[i].also_used_by_option]) {
            (void)ctl_fail(e, -RD_EUSAGE, "--%s has no effect without a check. Add --check CMD",
                           ctl_options[id].name);
            return lock_file_add_error_location(inv, inv->file_line[id], e);
        }
        *settings[i].value = options_number(inv, id, *settings[i].value);
    }
    if (mode != CHECKER_OF_READINESS && check_follows_leader(inv)) {
        c->task.follows_leader = true;
        relax_rules_for_handover(&c->task.rules, inv);
    }
    return 0;
}
