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
    c->task.how = &context->spawn;
    c->started_at = mono_now_ms();
    c->asked_at = 0;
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

    while ((code = subprocess_next(&c->checker, &ignored, sizeof ignored)) > 0) {
    }
    if (code < 0 || mono_now_ms() >= c->resource.due) {
        subprocess_end(&c->checker);
        c->resource.fds[0] = -1;
    }
    return !c->checker.pid;
}

static void dismiss_checker(struct check *c)
{
    subprocess_ask_to_exit(&c->checker);
    c->resource.fds[0] = c->checker.pid ? c->checker.socket : -1;
}

static void replace_checker(struct check *c)
{
    c->is_due = true;
    c->is_outdated = c->checker.pid != 0;
    subprocess_ask_to_exit(&c->checker);
}

/* Returns true while an outdated checker is still ending. Its results are discarded, and the next
 * checker starts only after it. */
static bool is_ending(struct check *c)
{
    c->is_outdated = c->is_outdated && !reap_checker(c);
    return c->is_outdated;
}

static void stop(struct resource *r, struct resource_context *context)
{
    struct check *c = r->self;

    (void)context;
    dismiss_checker(c);
    r->due = ctl_deadline(c->checker.pid ? END_MS : 0);
}

/* ---- The check of a holder ---- */

/* Starts a holder's checker if there is a script, and reports the resource's state. Adding a check
 * to a running service does not make the service `starting` again. */
static void begin_checks(struct check *c, const struct resource_context *context)
{
    struct resource *r = &c->resource;

    c->is_due = false;
    c->notified_starts = 0;
    if (!c->task.script) {
        c->task.began = 0;
        c->task.has_passed = false;
        (void)resource_report(r, EVENT_UP);
    } else if (program_set_environment(context, &r->error) || start_checker(c, context)) {
        resource_report_error(r, EVENT_FAILED)->status = SUPERVISOR_LOST;
        resource_report_cause(r, &not_run);
    } else if (!context->supervisor->tenure.runs) {
        resource_report(r, EVENT_UP)->is_starting = !c->task.has_passed && !c->task.follows_leader;
    }
}

static void start(struct resource *r, struct resource_context *context)
{
    struct check *c = r->self;

    c->task.began = 0;
    c->task.has_passed = c->is_outdated = false;
    begin_checks(c, context);
}

/* Notifies the checker that the program has started or restarted. raftctl tracks the start period,
 * too, so that a reload does not extend it. */
static void notify_checker_of_start(struct check *c, const struct resource_context *context)
{
    if (!c->task.began || (c->restarts != context->restarts && c->task.has_passed)) {
        c->task.began = mono_now_ms();
        c->task.has_passed = false;
    }
    c->started_at = c->notified_starts ? c->started_at : mono_now_ms();
    c->restarts = context->restarts;
    c->notified_starts = 1 + context->restarts;
    subprocess_send(&c->checker, &context->job.group, sizeof context->job.group);
}

static void end_checks(struct check *c)
{
    subprocess_ask_to_exit(&c->checker);
    c->resource.fds[0] = -1;
}

/* Suspends the checks when the lock is paused or resumed, because a check could disturb the
 * operator's work. They begin anew after the pause. */
static void follow_pause(struct resource *r, struct resource_context *context)
{
    struct check *c = r->self;
    const pid_t none = 0;

    (void)context;
    if (!c->task.script) {
        (void)resource_report(r, EVENT_UP);
    } else if (r->fds[0] >= 0 && !c->is_outdated) {
        subprocess_send(&c->checker, &none, sizeof none);
    }
    c->notified_starts = c->task.began = 0;
    c->task.has_passed = false;
}

static void handle_checker_report(struct check *c, const struct resource_context *context)
{
    struct resource *r = &c->resource;
    struct checker_report report;

    if (context->job.group && c->notified_starts != 1 + context->restarts &&
        !context->supervisor->tenure.is_paused && !context->units_resume) {
        notify_checker_of_start(c, context);
    }
    const int code = subprocess_next(&c->checker, &report, sizeof report);
    if (code > 0 &&
        (!c->notified_starts || report.began < c->started_at)) { /* from before a pause */
        return;
    }
    if (code > 0 && report.result == CHECKER_PASSED) {
        c->task.has_passed = true;
        (void)resource_report(r, EVENT_UP);
    } else if (code) {
        const bool is_recoverable =
            code > 0 && (report.result == CHECKER_NOT_PASSED || c->task.keeps_daemons);

        (void)ctl_fail(&r->error, -RD_ENOT_READY, "%s", code > 0 ? report.why : has_died);
        struct trouble *trouble =
            resource_report_error(r, is_recoverable ? EVENT_CHECK_FAILED : EVENT_FAILED);
        trouble->is_routine = true;
        trouble->ending = ENDING_CHECK_FAILED;
        trouble->public_reason = PUBLIC_WHY_CHECK;
        trouble->failing_ms = code > 0 ? report.failing_ms : 0;
        resource_report_cause(r, code > 0 ? &report.cause : &not_run);
        if (is_recoverable) {
            r->report.began = report.began;
            r->report.has_failed = report.result == CHECKER_FAILED;
            c->task.has_passed = false;
        } else {
            end_checks(c);
        }
    }
}

/* Polls a holder's check in each pass of the loop. The checks end as soon as the program is asked
 * to stop, because it may then fail its check, and must still get its time to stop. */
static void turn(struct resource *r, struct resource_context *context)
{
    struct check *c = r->self;

    if (r->due != UINT64_MAX) {
        if (reap_checker(c)) {
            (void)resource_report(r, EVENT_DOWN);
        }
        return;
    }
    if (context->job.is_ending) {
        end_checks(c);
        return;
    }
    if (c->is_due && !is_ending(c) && context->supervisor->phase < PHASE_STOPPING) {
        begin_checks(c, context);
    }
    if (r->fds[0] >= 0 && !c->is_due && !r->has_report) {
        handle_checker_report(c, context);
    }
}

/* ---- The checks of a standby ---- */

static void fail_standby(struct check *c, const char *why)
{
    c->last = (struct checker_report){.result = CHECKER_NOT_PASSED, .began = c->started_at};
    (void)snprintf(c->last.why, sizeof c->last.why, "%.500s", why);
}

/* Records the result of a standby's check. A failed run for a planned move is kept for a while,
 * because a later run that passes is no answer to that move (A10). */
static void record_standby_result(struct check *c, const struct checker_report *report)
{
    if (report->move_began > c->last.move_began && report->result != CHECKER_PASSED) {
        c->failed_move_check = *report;
        c->failed_move_until = mono_now_ms() + REFUSAL_MS;
    }
    c->last = *report;
}

static void follow_checker(struct check *c, const struct resource_context *context)
{
    struct checker_report report;
    int code = 0;

    if (!c->checker.pid && (c->is_due || mono_now_ms() >= c->started_at + RESTART_MS)) {
        c->is_due = false;
        if (start_checker(c, context)) {
            fail_standby(c, c->resource.error.message);
        }
    }
    while (c->checker.pid && (code = subprocess_next(&c->checker, &report, sizeof report)) > 0) {
        record_standby_result(c, &report);
    }
    if (code < 0) {
        (void)reap_checker(c);
        fail_standby(c, has_died);
    }
}

/* Restarts the checker and discards its last result when the host is undrained, because the
 * maintenance may have broken what was checked. */
static void follow_drain(struct check *c, bool is_drained)
{
    if (c->was_drained && !is_drained) {
        replace_checker(c);
        c->last = (struct checker_report){0};
        c->started_at = mono_now_ms();
    }
    c->was_drained = is_drained;
}

/* Asks the checker for a fresh run of --ready when a planned move needs one, because the last
 * result may predate a fault (A10). A checker that is replaced meanwhile is asked again. */
static void follow_consultation(struct check *c, struct resource_context *context)
{
    const uint64_t wanted = context->supervisor->consultation;
    const pid_t request = 1;

    if (c->asked_at && c->last.move_began >= c->asked_at) {
        c->consulted = c->asked;
    }
    if (c->consulted != wanted && (c->asked != wanted || !c->asked_at) && c->checker.pid &&
        !c->is_outdated) {
        c->asked = wanted;
        c->asked_at = mono_now_ms();
        subprocess_send(&c->checker, &request, sizeof request);
    }
    resource_limit_consulted(context, c->consulted);
}

/* Returns whether this standby is fit according to its check or --ready. After a reload, the last
 * result counts until the new checker has one. */
static struct fitness evaluate_fitness(struct resource *r, struct resource_context *context)
{
    struct check *c = r->self;

    follow_drain(c, context->supervisor->is_drained);
    if (!is_ending(c) && c->task.script) {
        follow_checker(c, context);
    }
    if (!c->task.script) {
        c->last = (struct checker_report){0};
        return (struct fitness){.status = FITNESS_FIT};
    }
    const struct checker_report *counts =
        mono_now_ms() < c->failed_move_until ? &c->failed_move_check : &c->last;
    const struct fitness result =
        resource_fitness(counts->began && counts->result == CHECKER_PASSED, counts->why,
                         c->task.mode == CHECKER_OF_READINESS ? "--ready fails" : PUBLIC_WHY_CHECK);
    const bool is_unknown = result.status == FITNESS_UNKNOWN;

    if (c->task.mode == CHECKER_OF_READINESS) {
        follow_consultation(c, context);
        return result;
    }
    if (c->task.follows_leader) {
        context->fitness.leads = result.status == FITNESS_FIT;
        return (struct fitness){.status = FITNESS_FIT};
    }
    if (is_unknown && mono_now_ms() < c->started_at + FIRST_MS) {
        return result;
    }
    context->fitness.check_error = is_unknown ? "the check has not ended yet" : result.why;
    /* A check that only a holder can pass may still pass for a moment on the previous one. */
    context->fitness.has_passed = result.status == FITNESS_FIT && !c->last.is_first;
    context->fitness.has_failed = result.status == FITNESS_UNFIT && !c->last.is_first;
    return (struct fitness){.status = FITNESS_FIT};
}

static void start_standby(struct resource *r, struct resource_context *context)
{
    struct check *c = r->self;

    (void)context;
    dismiss_checker(c);
    c->last = (struct checker_report){0};
    c->started_at = 0;
    (void)resource_report(r, EVENT_UP);
}

static void turn_standby(struct resource *r, struct resource_context *context)
{
    (void)context;
    if (reap_checker(r->self) && r->due != UINT64_MAX) {
        (void)resource_report(r, EVENT_DOWN);
    }
}

/* ---- The options ---- */

/* Returns the script that a checker of this mode runs, or NULL. A standby gets none if the lock has
 * a program or a unit, because those run only on the holder, so no standby could pass. */
static const char *script_of(enum checker_mode mode, const struct invocation *inv)
{
    if (mode == CHECKER_OF_STANDBY && (inv->rest[0] || inv->units.count)) {
        return NULL;
    }
    return inv->text[mode == CHECKER_OF_READINESS ? OPT_READY : OPT_CHECK];
}

bool check_follows_leader(const struct invocation *inv)
{
    const char *script = script_of(CHECKER_OF_STANDBY, inv);

    return script && script_is_leader_check(script);
}

/* Adjusts the rules for a lock that follows the leader. The candidate on the new leader requests
 * the lock by itself, so a holder that does not lead reports a failure only if that has not
 * happened within --check-start. */
static void allow_for_handover(struct check_rules *rules, const struct invocation *inv)
{
    const uint64_t allowed_ms = options_number(inv, OPT_CHECK_START, FOLLOW_MS);

    rules->failures = max_u64(rules->failures, allowed_ms / rules->interval_ms);
    rules->start_ms = 0;
}

static void reload(struct resource *r, struct resource_context *context)
{
    static struct check next; /* too large for the stack */
    struct check *c = r->self;
    const char *script = c->task.script ? c->task.script : "";

    /* validated earlier */
    (void)check_open(&next, c->task.mode, context->inv, &next.resource.error);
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
    static const struct resource_kind of_holder = {
        .start = start, .turn = turn, .pause = follow_pause, .stop = stop, .reload = reload};
    static const struct resource_kind of_standby = {.evaluate_fitness = evaluate_fitness,
                                                    .start = start_standby,
                                                    .turn = turn_standby,
                                                    .stop = stop,
                                                    .reload = reload};
    const struct {
        uint64_t *value;
        enum option_id id;
        enum option_id other_user; /* the option besides --check that uses it */
    } settings[] = {{&c->task.rules.interval_ms, OPT_CHECK_INTERVAL, OPT_READY},
                    {&c->task.rules.timeout_ms, OPT_CHECK_TIMEOUT, OPT_READY},
                    {&c->task.rules.failures, OPT_CHECK_FAILURES, OPT_CHECK},
                    {&c->task.rules.start_ms, OPT_CHECK_START, OPT_UNIT}};

    *c = (struct check){.resource = {.kind = mode == CHECKER_OF_HOLDER ? &of_holder : &of_standby,
                                     .self = c,
                                     .traits.is_watched = mode == CHECKER_OF_HOLDER},
                        .task = {.name = inv->command->name,
                                 .script = script_of(mode, inv),
                                 .mode = mode,
                                 .keeps_daemons = !inv->rest[0] && !inv->units.count,
                                 .rules = check_rules_default}};
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        enum option_id id = settings[i].id;

        if (inv->set[id] && !inv->set[OPT_CHECK] && !inv->set[settings[i].other_user]) {
            (void)ctl_fail(e, -RD_EUSAGE, "--%s has no effect without a check. Add --check CMD",
                           ctl_options[id].name);
            return lock_file_locate_error(inv, inv->line[id], e);
        }
        *settings[i].value = options_number(inv, id, *settings[i].value);
    }
    if (mode != CHECKER_OF_READINESS && check_follows_leader(inv)) {
        c->task.follows_leader = true;
        allow_for_handover(&c->task.rules, inv);
    }
    return 0;
}
