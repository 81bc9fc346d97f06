#include "supervisor/route.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/human.h"
#include "base/ttl.h"
#include "client/output.h"
#include "supervisor/lockfile/lock_file.h"
#include "supervisor/lockfile/script_text.h"

enum { END_MS = 2000 }; /* for the runner to kill a call */

#define ELSEWHERE "the provider routes the address elsewhere"
#define ADVICE "If the provider is that slow, raise attach-timeout"

/* ---- Calls ---- */

static void handle_call_result(struct route *r, const struct resource_context *c,
                               const struct attach_runner_report *report)
{
    const struct attach *a = &r->attach;
    const bool is_move = a->running_call == ATTACH_MOVE;
    char *why = is_move ? r->move_error : r->query_call_error;
    const bool had_failed = why[0] != 0;

    attach_record_answer(&r->attach, report->answer, mono_now_ms());
    why[0] = 0;
    if (report->error_text[0]) {
        (void)snprintf(why, ROUTE_WHY_SIZE, "--attach %s: %s",
                       is_move ? "cannot move the address" : "gets no answer", report->error_text);
    }
    /* A standby without the address leaves the queue, and the supervisor prints why. */
    if (why[0] && !had_failed && (a->holds_lock || a->is_routed_here)) {
        ctl_warn("lock", "%s%s", why,
                 a->is_routed_here ? ". The address was last routed here" : "");
    } else if (!why[0] && had_failed && !is_move) {
        ctl_note(c->ctl, "raftctl: lock: --attach gets answers again");
    }
}

/* Receives the runner's next report of a finished call, and returns as subprocess_receive()
 * does. On the way it records the process group of a call that has started. */
static int next_report(struct route *r, struct attach_runner_report *report)
{
    int code;

    do {
        code = subprocess_receive(&r->runner, report, sizeof *report);
        r->script_process_group = code > 0 ? report->process_group : r->script_process_group;
    } while (code > 0 && report->process_group);
    return code;
}

/* Kills the runner and the process group of its current call, because the children of a script must
 * not outlive the runner (A6). */
static void end_runner(struct route *r)
{
    if (r->script_process_group) {
        (void)kill(-r->script_process_group, SIGKILL);
    }
    r->script_process_group = 0;
    subprocess_kill_and_reap(&r->runner);
}

static void handle_runner_failure(struct route *r, const struct resource_context *c,
                                  const char *what)
{
    struct attach_runner_report report = {0};

    end_runner(r);
    if (r->attach.running_call) {
        (void)snprintf(report.error_text, sizeof report.error_text, "the process exec-attach %s",
                       what);
        handle_call_result(r, c, &report);
    }
}

static void read_reports(struct route *r, const struct resource_context *c)
{
    struct attach_runner_report report;
    int code;

    while ((code = next_report(r, &report)) > 0) {
        if (r->attach.running_call && report.call_id == r->command.call_id) {
            handle_call_result(r, c, &report);
        }
    }
    if (code < 0) {
        handle_runner_failure(r, c, "has died");
    } else if (r->attach.running_call && mono_now_ms() >= r->report_deadline) {
        handle_runner_failure(r, c, "does not answer");
    }
}

static int start_runner(struct route *r, const struct resource_context *c)
{
    struct buf command = BUF_INIT;

    (void)script_put_command(c->invocation->text[OPT_ATTACH], true, &command);
    struct attach_runner_task task = {.spawn_settings = &c->spawn, .command = buf_str(&command)};
    const int code = subprocess_start(&r->runner, attach_runner_run, &task);
    buf_done(&command);
    return code;
}

static void send_call_to_runner(struct route *r, const struct resource_context *c)
{
    const struct deadline *d = &c->supervisor->tenure.deadline;

    r->command.claim_until = r->command.call == ATTACH_MOVE ? deadline_kill_at(d) : UINT64_MAX;
    subprocess_send(&r->runner, &r->command, sizeof r->command);
}

static void start_call(struct route *r, const struct resource_context *c,
                       enum attach_script_call call)
{
    r->command = (struct attach_runner_command){.call_id = r->command.call_id + 1,
                                                .call = call,
                                                .limit_ms = attach_call_timeout_ms(&r->attach)};
    r->report_deadline = ctl_deadline_in(r->command.limit_ms + END_MS);
    if (!r->runner.pid && start_runner(r, c)) {
        handle_runner_failure(r, c, "cannot be started");
    } else {
        send_call_to_runner(r, c);
    }
}

static enum attach_status step_attach(struct route *r, const struct resource_context *c)
{
    const struct tenure *t = &c->supervisor->tenure;
    const bool has_claim = t->deadline.fence && !t->deadline.is_claim_lost;
    const struct attach_facts facts = {.claim_until =
                                           has_claim ? deadline_term_at(&t->deadline) : 0,
                                       .is_paused = t->is_paused,
                                       .is_served_elsewhere = t->is_served_elsewhere,
                                       .consultation_number = c->supervisor->consultation_number,
                                       .earlier_timeout_count = t->attach_timeouts};

    read_reports(r, c);
    const enum attach_script_call call = attach_pick_next_call(&r->attach, &facts, mono_now_ms());
    if (call) {
        start_call(r, c, call);
    }
    route_cache_update(&r->cache, &c->spawn, r->attach.is_routed_here);
    r->resource.fds[0] = r->runner.pid ? r->runner.socket : -1;
    r->resource.next_poll_at = mono_earlier(
        attach_next_step_at(&r->attach), r->attach.running_call ? r->report_deadline : UINT64_MAX);
    return attach_evaluate(&r->attach, mono_now_ms());
}

/* ---- On a standby ---- */

static struct host_fitness evaluate_fitness(struct resource *resource, struct resource_context *c)
{
    struct route *r = resource->self;
    const enum attach_status status = step_attach(r, c);

    resource_report_retest_done(c, r->attach.answered_consultation);
    return resource_fitness(status == ATTACH_FIT, r->query_call_error, "--attach gets no answer");
}

/* ---- On a holder ---- */

static const char *why_not_routed_here(const struct route *r)
{
    return r->query_call_error[0] ? r->query_call_error
           : r->move_error[0]     ? r->move_error
                                  : ELSEWHERE;
}

static void print_arrival(const struct route *r, const struct resource_context *c)
{
    const struct attach *a = &r->attach;
    const uint64_t took_ms = mono_now_ms() - r->routed_away_since;

    ctl_note(c->ctl, "raftctl: lock: the provider routes the address to this host, after %s",
             human_duration_text(took_ms).text);
    if (a->facts.earlier_timeout_count && took_ms > a->rules.timeout_ms) {
        ctl_warn("lock",
                 "the address needed %s, but attach-timeout is %s. So the previous holder gave up "
                 "too early. Raise attach-timeout on each host",
                 human_duration_text(took_ms).text, human_duration_text(a->rules.timeout_ms).text);
    }
}

static void print_route_change(struct route *r, const struct resource_context *c, bool is_away)
{
    if (is_away && !r->routed_away_since) {
        r->routed_away_since = mono_now_ms();
        ctl_note(c->ctl, "raftctl: lock: " ELSEWHERE ", so it is moved");
    } else if (!is_away && r->routed_away_since) {
        print_arrival(r, c);
        r->routed_away_since = 0;
        r->move_error[0] = 0;
    }
}

/* Advances a holder's calls of --attach, and reports whether the address has arrived or timed out.
 * The report is repeated if a pause or the units have cleared the reason, because the supervisor
 * keeps only one. */
static void advance_holder_attach(struct route *r, const struct resource_context *c, bool is_first)
{
    const enum attach_status status = step_attach(r, c);
    const bool is_away = status != ATTACH_ARRIVED;
    const char *unready_reason = is_away ? why_not_routed_here(r) : "";

    print_route_change(r, c, is_away);
    if (status == ATTACH_FAILED) {
        (void)ctl_fail(&r->resource.error, -RD_ENOT_READY,
                       "the address did not arrive within %s: %s. " ADVICE,
                       human_duration_text(attach_timeout_ms(&r->attach)).text, unready_reason);
        struct error_details *trouble = resource_report_error(&r->resource, EVENT_FAILED);
        trouble->hides_error_code = trouble->is_transient = true;
        trouble->release_cause = ENDING_ATTACH_TIMEOUT;
        trouble->public_reason = "the address did not arrive in time";
    } else if (is_first || strcmp(unready_reason, r->unready_reason) != 0 ||
               (is_away && !c->supervisor->tenure.unready_reason[0])) {
        struct supervisor_event *up = resource_report(&r->resource, EVENT_UP);

        (void)snprintf(r->unready_reason, sizeof r->unready_reason, "%s", unready_reason);
        up->is_starting = is_away;
        up->prints_own_messages = true;
        up->error.text = r->unready_reason;
        up->error.public_reason =
            r->query_call_error[0] || r->move_error[0] ? "--attach fails" : NULL;
    }
}

static void start_route_resource(struct resource *resource, struct resource_context *c)
{
    struct route *r = resource->self;

    read_reports(r, c);
    attach_on_lock_acquired(&r->attach, mono_now_ms());
    r->routed_away_since = 0;
    r->move_error[0] = 0;
    advance_holder_attach(r, c, true);
}

static void renew_move_deadline(struct resource *resource, struct resource_context *c)
{
    struct route *r = resource->self;

    if (r->attach.running_call == ATTACH_MOVE) {
        send_call_to_runner(r, c);
    }
}

/* Ends a holder's calls of --attach. This happens when the stop begins, and not only after the
 * program's grace period (A6). */
static void end_attach_calls(struct route *r)
{
    if (r->attach.holds_lock) {
        attach_on_lock_released(&r->attach, mono_now_ms());
        subprocess_ask_to_exit(&r->runner);
        r->resource.next_poll_at = ctl_deadline_in(END_MS);
    }
}

static void poll_runner_exit(struct route *r)
{
    struct attach_runner_report ignored;
    int code;

    while ((code = next_report(r, &ignored)) > 0) {
    }
    if (code < 0 || mono_now_ms() >= r->resource.next_poll_at) {
        end_runner(r);
        r->resource.fds[0] = -1;
        r->resource.next_poll_at = UINT64_MAX;
    }
}

static void poll_route_resource(struct resource *resource, struct resource_context *c)
{
    struct route *r = resource->self;
    const struct supervisor *s = c->supervisor;

    if (s->phase < PHASE_STOPPING && r->attach.holds_lock && !c->job.is_ending) {
        advance_holder_attach(r, c, false);
        return;
    }
    end_attach_calls(r);
    poll_runner_exit(r);
    if (!r->runner.pid && s->tenure.resources[resource->start_order_index] == RESOURCE_STOPPING) {
        (void)resource_report(resource, EVENT_DOWN);
    }
}

static void stop_route_resource(struct resource *resource, struct resource_context *c)
{
    (void)c;
    end_attach_calls(resource->self);
}

/* ---- The options ---- */

static struct attach_rules attach_rules_from_options(const struct invocation *inv)
{
    return (struct attach_rules){
        .interval_ms = options_number(inv, OPT_ATTACH_INTERVAL, attach_rules_default.interval_ms),
        .timeout_ms = options_number(inv, OPT_ATTACH_TIMEOUT, attach_rules_default.timeout_ms)};
}

static void reload_attach_rules(struct resource *resource, struct resource_context *c)
{
    struct route *r = resource->self;
    const struct attach_rules rules = attach_rules_from_options(c->invocation);

    attach_set_rules(&r->attach, &rules, mono_now_ms());
}

int route_check_options(const struct invocation *inv, struct ctl_error *e)
{
    const enum option_id idle =
        inv->given[OPT_ATTACH_INTERVAL] ? OPT_ATTACH_INTERVAL : OPT_ATTACH_TIMEOUT;

    if (inv->given[idle] && !inv->given[OPT_ATTACH]) {
        (void)ctl_fail(e, -RD_EUSAGE, "--%s has no effect without a script. Add --attach SCRIPT",
                       ctl_options[idle].name);
        return lock_file_add_error_location(inv, inv->file_line[idle], e);
    }
    if (inv->given[OPT_ATTACH] && inv->addresses.count && inv->given[OPT_TTL] &&
        ttl_is_short(inv->number[OPT_TTL])) { /* A8 */
        (void)ctl_fail(e, -RD_EINVALID,
                       "--attach with --address does not work with a TTL below 3s, because a new "
                       "holder then has to look for the previous one. Use --ttl 3s or more");
        return lock_file_add_error_location(inv, inv->file_line[OPT_TTL], e);
    }
    return 0;
}

void route_open(struct route *r, const struct invocation *inv)
{
    static const struct resource_kind kind = {.evaluate_fitness = evaluate_fitness,
                                              .start = start_route_resource,
                                              .poll = poll_route_resource,
                                              .renew_deadline = renew_move_deadline,
                                              .stop = stop_route_resource,
                                              .reload = reload_attach_rules};
    const struct attach_rules rules = attach_rules_from_options(inv);

    *r = (struct route){.resource = {.kind = &kind, .self = r}};
    route_cache_open(&r->cache, inv);
    attach_init(&r->attach, &rules, r->cache.is_routed_here);
}
