/* supervisor.h - decides when the resources of `raftctl exec`, `lock` and `once` are up.
 *
 * They are up only under a *claim*: the leadership of the local node, or a lock. They start in
 * their order, and stop in reverse. The last one is the program. docs/design/supervisor.md has the
 * phases and the rules S1 to S6.
 *
 * Pure: events in, effects out, and the time is an argument. Threads: one. Ownership: plain data,
 * so a guardian can continue with a copy. The texts of the settings are borrowed. */
#ifndef RAFTD_SUPERVISOR_RULES_SUPERVISOR_H
#define RAFTD_SUPERVISOR_RULES_SUPERVISOR_H

#include <stddef.h>

#include "base/instance.h"
#include "base/minmax.h"
#include "supervisor/rules/deadline.h"
#include "supervisor/rules/events.h"
#include "supervisor/rules/retry.h"

enum { /* exit statuses, see raftctl(1) */
       SUPERVISOR_LOST = 75,
       SUPERVISOR_WAITED = 124,
       SUPERVISOR_FAILED = 125,
};

enum { SUPERVISOR_RESOURCES_MAX = 72 };

enum supervisor_phase {
    PHASE_OUTSIDE,   /* this host could not hold the resources, or that is not known yet */
    PHASE_WAITING,   /* waiting for the claim */
    PHASE_STARTING,  /* starting one resource after the other */
    PHASE_ACTIVE,    /* all resources are up */
    PHASE_STOPPING,  /* stopping one resource after the other */
    PHASE_RELEASING, /* all resources are down, and the claim is being released */
    PHASE_DONE,      /* `outcome` is final */
};

enum resource_state { RESOURCE_DOWN, RESOURCE_STARTING, RESOURCE_UP, RESOURCE_STOPPING };

struct resource_traits { /* how a resource ends if raftctl is dead */
    /* the kernel ends it this long after the last process; 0 if it ends with the processes. With a
     * short TTL, the kernel also does so at deadline_kill_at() */
    uint32_t linger_ms;
    bool survives_cgroup; /* it may still be up when the control group is empty */
    /* The resource does not fail while the lock is paused. Afterwards it is not ready until its
     * next EVENT_UP */
    bool is_health_monitored;
};

struct claim_kind;
extern const struct claim_kind claim_of_leadership, claim_of_lock;

struct supervisor_settings {
    const struct claim_kind *claim_kind;
    uint64_t ttl_ms;           /* the TTL of a lock */
    uint64_t grace_ms;         /* from SIGTERM to SIGKILL after a failure or a lost claim */
    uint64_t planned_grace_ms; /* replaces grace_ms in a planned stop, if it is longer */
    uint64_t wait_ms;          /* how long to wait for the claim; UINT64_MAX for no limit */
    bool tries_once;           /* the wait also ends when another client has the claim */
    bool rejoins_queue;        /* rejoin the queue instead of exiting with status 75 */
    bool polls_holder_start;   /* a standby soon learns that the holder is no longer starting */
    bool
        retests_before_move; /* before a planned move, a standby runs --ready or asks its provider (A10) */
    uint64_t
        preferred_delay_ms; /* time in the queue after which a preferred member requests the lock */
    uint64_t max_check_age_ms; /* maximum age of a standby's check; 0 if standbys are not checked */
    bool follows_leader;       /* the lock belongs on the member that leads */
    bool has_ready_script;     /* --ready may keep all hosts out of the queue */
    bool has_cpu_quota; /* raftctl's control group has a CPU quota, which the program can use up */
    bool
        has_high_cpu_priority; /* raftctl has the nice value of the shipped units, or a better one */
    struct resource_traits resources[SUPERVISOR_RESOURCES_MAX];
    uint32_t resources_count;
    const char *program, *socket; /* for messages */
    const char *program_error;    /* why the program cannot be run now; NULL if it can */
};

struct tenure { /* the state of one place in the queue, and so of one fencing token */
    struct deadline deadline;
    uint64_t lease;          /* 0 if there is none yet */
    uint64_t entry_revision; /* the revision at which the candidate's key was written; or 0 */
    uint64_t term;           /* these three are from the last answer */
    uint32_t node;
    char cluster_id[64];
    bool is_asked_to_step_down, is_start_awaited; /* as in struct query_answer */
    bool is_member_leader;                        /* as in the last EVENT_FITNESS */
    struct retry move_backoff; /* back-off of the requests to move the lock to the leading member */
    char grace_limit_setting[64]; /* as in struct query_answer; "" if none */
    bool is_served_elsewhere;     /* as in struct query_answer */
    uint64_t attach_timeouts;     /* as in struct query_answer, but never decreases */
    bool is_paused; /* the lock is paused on this member, and the operator runs the service */
    bool has_waited_in_queue; /* this host has waited behind another holder */
    bool is_replaced;         /* the lock is lost, and the next holder may be starting */
    mono_ms fit_since; /* since when the host is in the queue with the current check result */
    /* since when a better candidate waits, not updated after the start; 0 if none */
    mono_ms better_candidate_since;

    /* Progress of asking raftd for a better host, after the check of a holder without a program has
     * failed */
    enum { FAILURE_NONE, FAILURE_IS_NEW, FAILURE_IS_SENT, FAILURE_IS_TOLERATED } check_failure;
    char failure_why[512];

    /* `planned_move_id` is as in struct query_answer. `confirmed_move_id` is the last planned move
     * that this host has confirmed. */
    uint64_t planned_move_id, confirmed_move_id;
    bool has_begun_retest; /* the consultation that precedes a request for the lock has begun */
    bool has_printed_prefer_delay; /* the delay of that request after failures was printed */

    /* state of the key's value after a reload */
    enum { VALUE_IS_SET, VALUE_IS_NEW, VALUE_IS_SENT } value_update;
    bool is_value_refused; /* raftd has refused the new value */

    enum resource_state resources[SUPERVISOR_RESOURCES_MAX];
    uint32_t started_count; /* the number of resources whose start has begun */
    /* the resource is up, but still starting or restarting */
    bool resource_unready[SUPERVISOR_RESOURCES_MAX];
    char unready_reason[256];          /* why a resource is not ready; "" if no reason is known */
    const char *public_unready_reason; /* as `public_reason` in struct error_details */
    uint32_t unready_resource;         /* the index of that resource */
    bool has_become_ready;             /* all resources have become ready */
    mono_ms became_ready_at;           /* when `has_become_ready` became true */
    char stuck_text[256];              /* see EVENT_STUCK; "" if no resource is stuck */
    struct deadline stuck_alarm; /* only schedules requests: see supervisor_is_lost_and_stuck() */
    uint64_t stuck_alarm_lease;  /* 0 if there is none yet */
    bool has_left_cgroup;        /* a resource has left the control group */
    bool has_forwarded_sigterm;  /* see EVENT_SIGTERM_FORWARDED */
    bool has_raftctl_died;       /* see EVENT_ORPHANED */
    bool will_rejoin;            /* return to PHASE_OUTSIDE after the release */
    bool has_failed;             /* wait there for a back-off time */
    mono_ms stop_began_at; /* when the supervisor began to stop the program; 0 if it did not */
    bool is_planned_move;  /* a planned move is the reason for the stop */
    bool was_killed;       /* that stop needed SIGKILL */
    enum release_cause release_cause;
    mono_ms cause_updated_at; /* when the cause of a current failure was last replaced */
    bool has_end_cause;       /* the facts say why this run ends */
    mono_ms release_by;
    bool has_sent_release; /* the release was sent on this connection */
};

struct supervisor_outcome {
    int code;   /* a negative error with a message; 0 if the program has ended by itself */
    int status; /* the exit status */
    int signal; /* the signal by which raftctl has to end; 0 if none */
    uint32_t leader;
    bool hides_error_code;
    char message[SUPERVISOR_TEXT_SIZE];
};

enum holder_turn_result { /* how this host has done as a holder, since a check last passed on any holder */
                          TRIAL_OPEN, /* it has not had its turn, or its check has recovered since then */
                          TRIAL_FAILED, /* its check has failed */
                          /* its check has passed only as a standby, so passing there proves nothing */
                          TRIAL_REFUTED,
};

struct supervisor { /* read-only outside this directory */
    struct supervisor_settings settings;
    enum supervisor_phase phase;
    struct tenure tenure;
    struct supervisor_outcome outcome;
    struct instance_facts facts; /* only the cause and what belongs to it: see facts.h */
    mono_ms wait_began_at;
    bool has_short_ttl;        /* the claim has the timing of a short TTL */
    uint64_t guarded_revision; /* the value of `entry_revision` at the last EFFECT_GUARD */

    enum { LINK_CLOSED, LINK_OPENING, LINK_OPEN } link;
    bool has_watch_stream;
    struct retry reconnect_backoff;

    /* The state of the wait for the claim */
    bool is_claim_denied; /* raftd has denied the claim */
    bool
        is_held_by_other; /* raftd's last answer named another holder, or another node as the leader */
    bool is_duplicate_exec; /* as in the last answer */
    uint32_t leader;        /* 0 if no leader is known */
    char holder_description
        [1024]; /* raftd's reason, as part of a sentence; "" if there is none yet */
    char link_error[SUPERVISOR_TEXT_SIZE]; /* why raftd does not answer; "" if it does */
    /* which messages were printed; the last: any of them */
    bool has_printed_link_error, has_printed_waiting, has_printed_check_error, has_printed_any;

    /* This host's standing in the queue (standing.h) */
    char unfit_text[1024];         /* why this host stays outside the queue; "" if it does not */
    const char *public_unfit_text; /* as `public_reason` in struct error_details */
    char check_error[256];         /* why the check fails on this host; "" if it does not */
    char stuck_unit_text[256];     /* as in the last EVENT_FITNESS; "" if none */
    bool has_passed_as_standby;    /* the check has passed while this host was a standby */
    enum holder_turn_result holder_turn;
    bool is_drained, is_shutdown; /* as in the last answer */
    char pause_description
        [640]; /* `failure_backoff` of the last answer; "" if the lock is not paused */
    bool is_paused_here;
    /* the numbers of the last consultation that has begun, and that has ended */
    uint64_t consultation_number, answered_consultation;
    struct retry failure_backoff; /* the back-off after a failure; `at` is 0 when it is over */
};

void supervisor_init(struct supervisor *s, const struct supervisor_settings *settings, mono_ms now);

/* Handles one event, and overwrites `out` with the effects that the caller has to perform. Must not
 * be called in PHASE_DONE. */
void supervisor_step(struct supervisor *s, mono_ms now, const struct supervisor_event *in,
                     struct supervisor_effects *out);

/* Returns the time at which the supervisor needs its next EVENT_TIMER. That event also has to
 * follow each group of other events. */
mono_ms supervisor_next_timer_at(const struct supervisor *s);

/* Returns the longest sleep in ms that still lets raftctl detect its own stall, or UINT64_MAX for
 * no limit. raftctl cannot see how long an answer has been waiting to be read, so it has to wake up
 * while a request is pending. */
static inline uint64_t supervisor_sleep_ms_max(const struct supervisor *s)
{
    const struct deadline *d = &s->tenure.deadline;

    return d->fence && d->is_request_pending && !d->is_claim_lost ? deadline_margin_ms(d) / 2
                                                                  : UINT64_MAX;
}

/* Returns the time from SIGTERM to SIGKILL in a planned stop. The deadline of the claim still
 * applies, so mutual exclusion does not depend on this time. */
static inline uint64_t supervisor_planned_grace_ms(const struct supervisor *s)
{
    return max_u64(s->settings.planned_grace_ms, s->settings.grace_ms);
}

/* Returns the status of this instance that is reported to raftd. The caller adds the facts from the
 * options. */
struct instance_facts supervisor_instance_facts(const struct supervisor *s);

/* Returns this host's role in keepalived's terms: MASTER, BACKUP or FAULT. Returns NULL during a
 * transition. */
const char *supervisor_keepalived_role(const struct supervisor *s);
/* Writes one human-readable line to `text`: whether this host holds the claim or waits, and why. */
void supervisor_describe(const struct supervisor *s, char *text, size_t size);

static inline const char *supervisor_program_name(const struct supervisor *s)
{
    return s->settings.program ? s->settings.program : "The holder";
}

/* Returns true if the lock is lost while a resource fails to stop. The supervisor then reports that
 * in a status record with a new lease (S6). */
static inline bool supervisor_is_lost_and_stuck(const struct supervisor *s)
{
    return s->phase == PHASE_STOPPING && s->tenure.deadline.is_claim_lost &&
           s->tenure.stuck_text[0] && s->settings.claim_kind == &claim_of_lock;
}

/* Returns true if raftd is about to store the lock's value that a reload has changed. */
static inline bool supervisor_is_storing_value(const struct supervisor *s)
{
    return s->tenure.value_update != VALUE_IS_SET && !s->tenure.is_value_refused &&
           s->link == LINK_OPEN && s->phase != PHASE_OUTSIDE && s->phase < PHASE_STOPPING;
}

/* Returns true once the start of the last resource, the program, has begun. From then on, the claim
 * is never sought again. */
static inline bool supervisor_has_started_program(const struct supervisor *s)
{
    return s->tenure.started_count == s->settings.resources_count;
}

#endif
