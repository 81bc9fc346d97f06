#include "supervisor/loop.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/check.h"
#include "base/minmax.h"
#include "client/client.h"
#include "client/output.h"
#include "supervisor/notifier.h"
#include "supervisor/program.h"

enum {
    POLL_MS_MAX = 60000,
    FITNESS_MS = 250, /* between two evaluations of the host's fitness */
    NICE_OF_UNITS = -15,
};

struct loop {
    struct loop_plan plan;
    const struct loop_plan *caller_plan; /* the caller's plan, which a reload changes */
    struct supervisor supervisor;
    struct resource_context context;
    struct uplink link;
    struct program program_resource;
    struct notifier notifier;
    struct ctl ctl;
    /* Copies, because exec-keeper and the guardian overwrite their command lines. */
    char program_name[PATH_MAX], socket_path[PATH_MAX];
    mono_ms next_fitness_check_at;
    mono_ms awake_since; /* the time of the last event, plus the timeout of a sleep after it */
    bool
        needs_another_turn; /* something has happened in this turn, so another one follows at once */
};

/* ---- Effects ---- */

/* Replaces the guardian that removes this candidate from the queue if raftctl dies. If the guardian
 * cannot be started, the lease's TTL applies instead. */
static void restart_queue_guardian(struct resource_context *c)
{
    guard_kill_guardian(&c->queue_guard);
    if (c->supervisor->guarded_revision) {
        (void)guard_start(&c->spawn, &(struct guard_times){0}, 0, &c->queue_guard);
    }
}

static void reset_resource(struct resource *r)
{
    r->fds[0] = r->fds[1] = -1;
    r->next_poll_at = UINT64_MAX;
}

/* Returns the resource with this index, or NULL if it is down. */
static struct resource *live_resource(const struct loop *l, uint32_t number)
{
    return l->supervisor.tenure.resources[number] == RESOURCE_DOWN ? NULL
                                                                   : l->plan.resources[number];
}

static void notify_resources(struct loop *l, enum effect_type type)
{
    for (uint32_t i = 0; i < SUPERVISOR_RESOURCES_MAX; i++) {
        struct resource *r = live_resource(l, i);

        if (r && type == EFFECT_DEADLINE && r->kind->renew_deadline) {
            r->kind->renew_deadline(r, &l->context);
        } else if (r && type == EFFECT_PAUSE && r->kind->pause) {
            r->kind->pause(r, &l->context);
        }
    }
}

static void perform_effect(struct loop *l, const struct effect *effect,
                           const struct supervisor_effects *all)
{
    struct resource *r = l->plan.resources[effect->resource_index];

    switch (effect->type) {
    case EFFECT_CONNECT:
        uplink_open(&l->link);
        break;
    case EFFECT_DISCONNECT:
        uplink_close(&l->link);
        break;
    case EFFECT_SEND:
        uplink_send(&l->link, &effect->query);
        break;
    case EFFECT_GUARD:
        restart_queue_guardian(&l->context);
        break;
    case EFFECT_START:
        reset_resource(r);
        r->kind->start(r, &l->context);
        break;
    case EFFECT_STOP:
        r->kind->stop(r, &l->context);
        break;
    case EFFECT_DEADLINE:
    case EFFECT_PAUSE:
        notify_resources(l, effect->type);
        break;
    case EFFECT_NOTE:
        ctl_note(&l->ctl, "raftctl: %s: %s", l->plan.invocation->command->name, all->note);
        break;
    case EFFECT_WARNING:
        ctl_warn(l->plan.invocation->command->name, "%s", all->warning);
        break;
    }
}

/* ---- Events ---- */

static void dispatch_event(struct loop *l, const struct supervisor_event *event)
{
    struct supervisor_effects effects;

    if (l->supervisor.phase == PHASE_DONE) {
        return;
    }
    const enum supervisor_phase before = l->supervisor.phase;
    const mono_ms now = mono_now_ms();
    struct supervisor_event timed = *event;

    timed.stalled_ms = now - mono_earlier(l->awake_since, now);
    l->awake_since = now;
    supervisor_step(&l->supervisor, now, &timed, &effects);
    l->needs_another_turn |= effects.count || l->supervisor.phase != before ||
                             (event->type != EVENT_TIMER && event->type != EVENT_FITNESS);
    if (l->supervisor.phase == PHASE_OUTSIDE && before != PHASE_OUTSIDE) {
        program_reset(&l->program_resource, &l->context);
    }
    if (l->plan.service) {
        service_update(l->plan.service, &l->context);
    }
    for (uint32_t i = 0; i < effects.count; i++) {
        perform_effect(l, &effects.items[i], &effects);
    }
    notifier_update_role(&l->notifier, &l->context);
}

/* Asks the resources whether this standby is fit, and passes the worst result, with its first
 * reason, to the supervisor. Every resource is asked, so that it reads its descriptors. */
static void poll_fitness(struct loop *l)
{
    struct supervisor_event *event = &l->context.fitness;

    l->next_fitness_check_at = UINT64_MAX;
    if (l->supervisor.phase > PHASE_WAITING) {
        return;
    }
    *event = (struct supervisor_event){.type = EVENT_FITNESS,
                                       .fitness.status = FITNESS_FIT,
                                       .answered_consultation = l->supervisor.consultation_number};
    for (uint32_t i = 0; i < l->plan.settings.resources_count; i++) {
        struct resource *r = l->plan.resources[i];

        if (!r->kind->evaluate_fitness) {
            continue;
        }
        const struct host_fitness fitness = r->kind->evaluate_fitness(r, &l->context);
        if (fitness.status > event->fitness.status) {
            event->fitness = fitness;
        }
        l->next_fitness_check_at = ctl_deadline_in(FITNESS_MS);
    }
    dispatch_event(l, event);
}

static void poll_resources(struct loop *l)
{
    for (uint32_t i = SUPERVISOR_RESOURCES_MAX; i-- > 0;) {
        struct resource *r = live_resource(l, i);

        if (r && !r->has_pending_event && r->kind->poll) {
            r->kind->poll(r, &l->context);
        }
        if (r && r->has_pending_event) {
            struct supervisor_event report = r->pending_event;

            r->has_pending_event = false;
            report.resource_index = i;
            if (report.type == EVENT_DOWN) {
                reset_resource(r);
            }
            dispatch_event(l, &report);
        }
    }
}

static void apply_reload(struct loop *l)
{
    const struct loop_plan *next = l->caller_plan;
    const struct reloaded_settings settings = {
        .grace_ms = next->settings.grace_ms,
        .planned_grace_ms = next->settings.planned_grace_ms,
        .max_check_age_ms = next->settings.max_check_age_ms,
        .follows_leader = next->settings.follows_leader,
        .retests_before_move = next->settings.retests_before_move,
        .has_ready_script = next->settings.has_ready_script,
        .has_new_lock_value = next->candidate.value != l->link.lock.value};

    l->link.lock = next->candidate;
    l->link.has_warned_of_preferred = false;
    uplink_set_label(&l->link, options_instance_label(l->plan.invocation));
    l->plan.service->is_record_outdated = true;
    notifier_reload(&l->notifier);
    dispatch_event(l, &(struct supervisor_event){.type = EVENT_RELOAD, .reload = settings});
    for (uint32_t i = 0; i < l->plan.settings.resources_count; i++) {
        struct resource *r = l->plan.resources[i];

        if (r->kind->reload) {
            r->kind->reload(r, &l->context);
        }
    }
}

static void handle_reload(struct loop *l)
{
    const enum reload_action action =
        l->plan.reload ? reload_handle_events(l->plan.reload, &l->context) : RELOAD_NOTHING;

    if (action == RELOAD_APPLY) {
        apply_reload(l);
    } else if (action == RELOAD_LEAVE) {
        dispatch_event(l, &(struct supervisor_event){.type = EVENT_SIGNAL});
    }
}

/* Returns the descriptor from which the loop reads signals, or -1 once the program has started or a
 * stop has begun. From then on, the program gets the signals, or they stay pending. */
static int signals_fd(const struct loop *l)
{
    const struct supervisor *s = &l->supervisor;

    return s->phase < PHASE_STOPPING && !supervisor_has_started_program(s)
               ? l->context.signal_relay.fd
               : -1;
}

/* Runs one pass of the loop, which feeds all pending events to the supervisor. The program is
 * polled before the connection, because a lost claim no longer matters if the program has ended by
 * itself. */
static void run_turn(struct loop *l)
{
    struct supervisor_event event = {.type = EVENT_SIGNAL};

    event.signal = signals_fd(l) < 0 ? 0 : relay_read_terminating(&l->context.signal_relay);
    if (event.signal) {
        dispatch_event(l, &event);
    }
    handle_reload(l);
    poll_fitness(l);
    poll_resources(l);
    uplink_report_child_wait(&l->link);
    while (uplink_next_event(&l->link, &event)) {
        dispatch_event(l, &event);
    }
    dispatch_event(l, &(struct supervisor_event){.type = EVENT_TIMER});
}

static void wait_for_events(struct loop *l)
{
    struct pollfd p[3 + RELOAD_FDS + 2 * SUPERVISOR_RESOURCES_MAX] = {
        {.fd = signals_fd(l), .events = POLLIN},
        {.fd = client_fd(l->context.client), .events = POLLIN},
        {.fd = l->notifier.has_old_subprocess ? l->notifier.subprocess.socket : -1,
         .events = POLLIN}};
    mono_ms until =
        mono_earlier(supervisor_next_timer_at(&l->supervisor), l->next_fitness_check_at);
    nfds_t count = 3;

    until = mono_earlier(until, uplink_next_wait_report_at(&l->link));
    if (l->plan.reload) {
        until = mono_earlier(until, reload_fill_pollfds(l->plan.reload, p + count));
        count += RELOAD_FDS;
    }
    for (uint32_t i = 0; i < l->plan.settings.resources_count; i++) {
        const struct resource *r =
            l->supervisor.phase <= PHASE_WAITING ? l->plan.resources[i] : live_resource(l, i);

        if (r) {
            p[count++] = (struct pollfd){.fd = r->fds[0], .events = POLLIN};
            p[count++] = (struct pollfd){.fd = r->fds[1], .events = POLLIN};
            until = mono_earlier(until, r->next_poll_at);
        }
    }
    const mono_ms now = mono_now_ms();
    const uint64_t ms = min_u64(mono_later(until, now) - now,
                                min_u64(supervisor_sleep_ms_max(&l->supervisor), POLL_MS_MAX));

    l->awake_since += ms;
    (void)poll(p, count, (int)ms);
}

static void run_until_done(struct loop *l)
{
    for (l->needs_another_turn = true; l->supervisor.phase != PHASE_DONE; run_turn(l)) {
        if (!l->needs_another_turn) {
            wait_for_events(l);
        }
        l->needs_another_turn = false;
    }
}

/* Stops the resources and releases the lock after raftctl has died. Runs in a guardian, which has
 * closed all descriptors, or for --clean-up. */
static void clean_up_after_raftctl(void *loop)
{
    struct loop *l = loop;

    l->context.client = NULL;
    notifier_take_over(&l->notifier);
    l->plan.reload = NULL;
    l->plan.service = NULL; /* ExecStopPost= still needs the record if this process is killed */
    for (uint32_t i = 0; i < l->plan.settings.resources_count; i++) {
        reset_resource(l->plan.resources[i]);
    }
    dispatch_event(
        l, &(struct supervisor_event){.type = EVENT_ORPHANED, .answer = l->plan.orphaned_entry});
    run_until_done(l);
}

/* ---- From the plan to the exit status ---- */

void loop_plan_add_resource(struct loop_plan *plan, struct resource *r)
{
    if (r) {
        rd_assert(plan->settings.resources_count < SUPERVISOR_RESOURCES_MAX);
        plan->settings.resources[plan->settings.resources_count] = r->traits;
        reset_resource(r);
        r->start_order_index = plan->settings.resources_count;
        plan->resources[plan->settings.resources_count++] = r;
    }
}

/* Returns the settings for spawning child processes, including the memory of the command line,
 * which they overwrite with their titles. It relies on raftctl's arguments being contiguous in
 * memory. */
static struct spawn build_spawn_settings(struct loop *l)
{
    char *const *last = l->plan.invocation->program_argv - 1;

    while (last[1]) {
        last++;
    }
    return (struct spawn){.signal_mask = l->context.signal_relay.original_mask,
                          .is_job = l->plan.is_job,
                          .title = program_invocation_name,
                          .title_size = (size_t)(*last + strlen(*last) - program_invocation_name),
                          .on_raftctl_died = l->plan.candidate.name ? clean_up_after_raftctl : NULL,
                          .arg = l};
}

/* Adds the notifier, the caller's resources and the program to the loop. The notifier comes first,
 * so that it stops last. It is also added if a reload may add --notify. */
static void add_resources(struct loop *l, const struct loop_plan *plan)
{
    l->plan.settings.resources_count = 0;
    loop_plan_add_resource(&l->plan, plan->invocation->given[OPT_NOTIFY] || plan->reload
                                         ? &l->notifier.resource
                                         : NULL);
    for (uint32_t i = 0; i < plan->settings.resources_count; i++) {
        loop_plan_add_resource(&l->plan, plan->resources[i]);
    }
    loop_plan_add_resource(&l->plan, &l->program_resource.resource);
}

static void init_loop(struct loop *l, const struct loop_plan *plan)
{
    const char *program = plan->invocation->program_argv[0];

    *l = (struct loop){
        .plan = *plan, .caller_plan = plan, .ctl = *plan->ctl, .awake_since = mono_now_ms()};
    l->context = (struct resource_context){
        .supervisor = &l->supervisor, .ctl = &l->ctl, .invocation = plan->invocation};
    l->link = (struct uplink){.context = &l->context, .lock = plan->candidate, .exec = plan->exec};
    uplink_set_label(&l->link, options_instance_label(plan->invocation));
    (void)snprintf(l->program_name, sizeof l->program_name, "%s", program ? program : "");
    (void)snprintf(l->socket_path, sizeof l->socket_path, "%s", plan->ctl->socket_path);
    l->plan.settings.program = program ? l->program_name : NULL;
    l->plan.settings.socket = l->ctl.socket_path = l->socket_path;
    l->plan.settings.has_cpu_quota = family_has_cpu_quota();
    l->plan.settings.has_high_cpu_priority = getpriority(PRIO_PROCESS, 0) <= NICE_OF_UNITS;
    notifier_open(&l->notifier);
}

static int outcome_to_exit_code(const struct supervisor_outcome *o, struct ctl_error *e)
{
    if (!o->code) {
        return o->status;
    }
    (void)ctl_fail(e, o->code, "%s", o->message);
    e->exit_status = o->status;
    e->leader_id = o->leader;
    e->hides_code = o->hides_error_code;
    return e->code;
}

int loop_run(const struct loop_plan *plan, struct ctl_error *e)
{
    static struct loop l;                      /* too large for the stack */
    const char *around = getenv("RAFTD_HELD"); /* NOLINT(concurrency-mt-unsafe): one thread */

    init_loop(&l, plan);
    int code = program_open(&l.program_resource, &l.context, &l.plan.settings.program_error, e);
    if (code) {
        return code;
    }
    char *copy = mem_strdup(around ? around : "");
    l.context.enclosing_locks = copy;
    l.context.spawn = build_spawn_settings(&l);
    add_resources(&l, plan);
    supervisor_init(&l.supervisor, &l.plan.settings, mono_now_ms());
    if (plan->orphaned_entry.lease) {
        clean_up_after_raftctl(&l);
    } else {
        run_until_done(&l);
    }
    mem_free(copy);
    notifier_finish(&l.notifier);
    program_close(&l.program_resource, &l.context);
    return outcome_to_exit_code(&l.supervisor.outcome, e);
}
