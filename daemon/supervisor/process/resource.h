/* resource.h - something that is on this host only under the supervisor's claim, such as the
 * program or an address.
 *
 * No function of a resource waits, and none changes the supervisor. Each may make one report
 * (supervisor/rules/events.h). The command line is overwritten when the program starts
 * (spawn_rename()), so a resource copies the texts that it needs after that. Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROCESS_RESOURCE_H
#define RAFTD_SUPERVISOR_PROCESS_RESOURCE_H

#include "base/minmax.h"
#include "client/command.h"
#include "supervisor/process/job.h"
#include "supervisor/process/relay.h"
#include "supervisor/rules/supervisor.h"

struct resource_context { /* what the resources and the link share */
    const struct supervisor *supervisor;
    const struct ctl *ctl;
    const struct invocation *inv;
    const char *around; /* RAFTD_HELD as raftctl got it: "CLUSTER:FENCE," for each lock around it */
    struct spawn how;   /* without a program */
    struct relay relay;
    struct guard stand_in; /* the guardian until the program starts */
    struct job job;
    struct client *client;             /* of the link; NULL: it is closed */
    char cgroup[ADMIN_CGROUP_MAX + 1]; /* of raftctl when it got the claim; "": it has none */
    struct supervisor_event fitness;   /* `judge` may add what a standby's check says */
    const char *units, *companions;    /* all that are guarded, and those not named; NULL: none */
    uint64_t restarts;                 /* grows while a unit restarts */
    mono_ms renotify_at; /* --notify has to run again then, because an address was repaired */
    bool units_resume;   /* they are not all started yet, after a pause */
};

struct resource;

struct resource_kind { /* `judge`, `turn`, `renew`, `pause` and `reload` may be NULL */
    /* While raftctl waits: several times a second, and when a descriptor is readable. Could this
     * host have the resource? raftctl enters the line only if the host is fit. */
    struct fitness (*judge)(struct resource *r, struct resource_context *c);
    void (*start)(struct resource *r, struct resource_context *c);
    /* Until it is down: when a descriptor is readable, at `due`, and after each change of the
     * claim. */
    void (*turn)(struct resource *r, struct resource_context *c);
    void (*renew)(struct resource *r,
                  struct resource_context *c); /* gives its enforcer the deadline */
    void (*pause)(struct resource *r, struct resource_context *c); /* see EFFECT_PAUSE */
    /* If it lingers, a guardian calls this, too. Its copy of the memory may be from before
     * `start`. */
    void (*stop)(struct resource *r, struct resource_context *c);
    /* In any state: c->inv has new values. Its earlier texts are valid until this returns. */
    void (*reload)(struct resource *r, struct resource_context *c);
};

struct resource {
    const struct resource_kind *kind;
    void *self;
    struct resource_traits traits;
    uint32_t number; /* in the order of the supervisor */
    int fds[2];      /* -1: none. The loop resets these two before `start`, and after EVENT_DOWN */
    mono_ms due;     /* UINT64_MAX: never */
    bool has_report;
    struct supervisor_event report;
    struct ctl_error error; /* of the report */
    struct cause cause;     /* the same */
};

/* From the last report of a subprocess. A report has no reason until the subprocess has its first
 * result. */
static inline struct fitness resource_fitness(bool is_fit, const char *why, const char *public_why)
{
    if (is_fit) {
        return (struct fitness){.verdict = FITNESS_FIT};
    }
    if (!why[0]) {
        return (struct fitness){.verdict = FITNESS_UNKNOWN};
    }
    return (struct fitness){FITNESS_UNFIT, why, public_why};
}

/* For `judge`: this resource has answered only the consultations up to that number (A10). */
static inline void resource_limit_consulted(struct resource_context *c, uint64_t answered)
{
    c->fitness.consulted = min_u64(c->fitness.consulted, answered);
}

static inline struct supervisor_event *resource_report(struct resource *r, enum event_type type)
{
    r->has_report = true;
    r->report = (struct supervisor_event){.type = type};
    return &r->report;
}

/* With r->error as its trouble. */
static inline struct trouble *resource_report_error(struct resource *r, enum event_type type)
{
    struct trouble *trouble = &resource_report(r, type)->trouble;

    *trouble = (struct trouble){
        .code = r->error.code, .status = r->error.status, .text = r->error.message};
    return trouble;
}

/* Adds a cause to the report that was just made. A cause without a code adds nothing. */
static inline void resource_report_cause(struct resource *r, const struct cause *cause)
{
    r->cause = *cause;
    r->report.trouble.cause = cause->code ? &r->cause : NULL;
}

#endif
