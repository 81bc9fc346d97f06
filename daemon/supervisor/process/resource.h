/* resource.h - something that is on this host only under the supervisor's claim, such as the
 * program or an address.
 *
 * No function of a resource waits, and none changes the supervisor. Each may make one report
 * (supervisor/rules/events.h). The command line is overwritten when the program starts
 * (spawn_set_title()), so a resource copies the texts that it needs after that. Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROCESS_RESOURCE_H
#define RAFTD_SUPERVISOR_PROCESS_RESOURCE_H

#include "base/minmax.h"
#include "client/command.h"
#include "supervisor/process/job.h"
#include "supervisor/process/relay.h"
#include "supervisor/rules/supervisor.h"

struct resource_context { /* what the resources and the connection to raftd share */
    const struct supervisor *supervisor;
    const struct ctl *ctl;
    const struct invocation *invocation;
    const char
        *enclosing_locks; /* the inherited RAFTD_HELD: "CLUSTER:FENCE," for each enclosing lock */
    struct spawn spawn;   /* the settings for child processes, without a program */
    struct relay signal_relay;
    struct guard queue_guard; /* the guardian until the program starts */
    struct job job;
    struct client *client; /* the connection to raftd; NULL if it is closed */
    /* raftctl's control group when it got the claim; "" if none */
    char cgroup[ADMIN_CGROUP_MAX + 1];
    struct supervisor_event fitness; /* a resource may add the result of a standby's check */
    /* all guarded units, and those that the file does not name; or NULL */
    const char *guarded_unit_names, *companion_unit_names;
    uint64_t unit_stop_timeout_ms; /* the time that the units' own settings give them to stop */
    uint64_t unit_restart_count;   /* grows while a unit restarts */
    mono_ms renotify_at;     /* --notify has to run again then, because an address was repaired */
    bool are_units_resuming; /* the units are not all started yet after a pause */
};

/* Returns the time from SIGTERM to SIGKILL in a planned stop of the program or the units. */
static inline uint64_t resource_planned_grace_ms(const struct resource_context *c)
{
    return max_u64(supervisor_planned_grace_ms(c->supervisor),
                   c->invocation->given[OPT_GRACE] ? 0 : c->unit_stop_timeout_ms);
}

struct resource;

struct resource_kind { /* all functions but `start` and `stop` may be NULL */
    /* Returns whether this host could hold the resource. raftctl joins the queue only if the host
     * is fit. Called while raftctl waits: several times a second, and when a descriptor is
     * readable. */
    struct host_fitness (*evaluate_fitness)(struct resource *r, struct resource_context *c);
    void (*start)(struct resource *r, struct resource_context *c);
    /* Advances the resource until it is down. Called when a descriptor is readable, at
     * `next_poll_at`, and after each change of the claim. */
    void (*poll)(struct resource *r, struct resource_context *c);
    void (*renew_deadline)(struct resource *r,
                           struct resource_context *c); /* gives its enforcer the deadline */
    void (*pause)(struct resource *r, struct resource_context *c); /* see EFFECT_PAUSE */
    /* Begins to stop the resource. If the resource lingers, a guardian calls this, too, and its
     * copy of the memory may be from before `start`. */
    void (*stop)(struct resource *r, struct resource_context *c);
    /* Applies new values of c->inv, in any state. The earlier strings are valid until this
     * returns. */
    void (*reload)(struct resource *r, struct resource_context *c);
};

struct resource {
    const struct resource_kind *kind;
    void *self;
    struct resource_traits traits;
    uint32_t start_order_index; /* its index in the supervisor's start order */
    /* -1 if unused. The loop resets these and `next_poll_at` before `start`, and after
     * EVENT_DOWN */
    int fds[2];
    mono_ms next_poll_at; /* when `poll` is needed; UINT64_MAX for never */
    bool has_pending_event;
    struct supervisor_event pending_event;
    struct ctl_error error; /* the error of `pending_event` */
    struct cause cause;     /* the cause of `pending_event` */
};

/* Converts the last report of a subprocess into the host's fitness. If the host is not fit and
 * `why` is empty, the subprocess has no result yet, and the fitness is unknown. */
static inline struct host_fitness resource_fitness(bool is_fit, const char *why,
                                                   const char *public_why)
{
    if (is_fit) {
        return (struct host_fitness){.status = FITNESS_FIT};
    }
    if (!why[0]) {
        return (struct host_fitness){.status = FITNESS_UNKNOWN};
    }
    return (struct host_fitness){FITNESS_UNFIT, why, public_why};
}

/* Records in the pending EVENT_FITNESS that this resource has answered only the consultations for
 * planned moves up to the number `answered` (A10). */
static inline void resource_report_retest_done(struct resource_context *c, uint64_t answered)
{
    c->fitness.answered_consultation = min_u64(c->fitness.answered_consultation, answered);
}

static inline struct supervisor_event *resource_report(struct resource *r, enum event_type type)
{
    r->has_pending_event = true;
    r->pending_event = (struct supervisor_event){.type = type};
    return &r->pending_event;
}

/* Reports an event to the supervisor, with r->error as its trouble. Returns the trouble, so that
 * the caller can add to it. */
static inline struct error_details *resource_report_error(struct resource *r, enum event_type type)
{
    struct error_details *trouble = &resource_report(r, type)->error;

    *trouble = (struct error_details){
        .code = r->error.code, .exit_status = r->error.exit_status, .text = r->error.message};
    return trouble;
}

/* Adds a cause to the report that was just made. A cause without a code adds nothing. */
static inline void resource_report_cause(struct resource *r, const struct cause *cause)
{
    r->cause = *cause;
    r->pending_event.error.cause = cause->code ? &r->cause : NULL;
}

#endif
