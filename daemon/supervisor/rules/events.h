/* events.h - the input (events) and output (effects) of the supervisor's state machine. Strings are
 * borrowed for one step. */
#ifndef RAFTD_SUPERVISOR_RULES_EVENTS_H
#define RAFTD_SUPERVISOR_RULES_EVENTS_H

#include <stdint.h>

#include "base/cause.h"

enum {
    SUPERVISOR_TEXT_SIZE = 4200, /* holds the longest message of raftd */
    SUPERVISOR_EFFECTS_MAX = 12,
    UNIT_STOP_MS_MAX = 15 * 60 * 1000, /* the longest default grace of a planned stop */
};

#define PUBLIC_WHY_CHECK "the check does not pass"
#define PUBLIC_WHY_STUCK "its work does not stop"

enum release_cause {                  /* the reason for a release. Safety does not depend on it */
                     ENDING_RELEASED, /* the work is done, so raftd does not report a missing holder */
                     ENDING_DIED,
                     ENDING_CHECK_FAILED,
                     ENDING_STOPPED,
                     ENDING_ADDRESS_TAKEN,
                     ENDING_ATTACH_TIMEOUT,
};

/* The requests to raftd, as described in proto/PROTOCOL.md. */
enum query_type {
    QUERY_ADD_LEASE,
    QUERY_ENTER_LOCK,
    QUERY_HOLD_LOCK,
    QUERY_WATCH_HOLDER,
    QUERY_REMOVE_LEASE,
    QUERY_HOLD,
    QUERY_WATCH,
    QUERY_RELEASE,
    QUERY_NOTE_LOCK,
    QUERY_MOVE_LOCK, /* moves the lock to this member */
    QUERY_SET_VALUE, /* repeats enter-lock, which keeps the place and the fencing token */
    QUERY_TYPES,
};

struct raftd_query {
    enum query_type type;
    uint64_t lease, ttl_ms;
    uint64_t
        only_if_revision;  /* remove the lease only if its key has this revision; 0: in any case */
    uint32_t linger_ms;    /* how long a resource can remain after all processes have ended */
    bool binds_to_cgroup;  /* raftd may end the lease when raftctl's control group is empty */
    bool is_service_ready; /* all resources are ready */
    bool is_holder_paused; /* a holder has left its units and its check to the operator */
    bool is_stopping;      /* a holder is stopping its resources */
    bool is_failing_last_resort;       /* a failing holder keeps the lock as the last resort */
    bool has_failed, has_failed_check; /* why a holder is stopping */
    enum release_cause release_cause;
    bool was_killed; /* a planned stop needed SIGKILL */
    uint64_t fence;  /* the fencing token of the holder that is to be moved */
    /* for the candidate's status record in raftd */
    bool is_check_failing, has_passed_as_standby, has_failed_as_holder, is_stop_stuck;
    uint64_t confirmed_move_id; /* the `planned_move_id` that this standby confirms; 0 if none */
    const char
        *why_not_ready; /* why the host is outside the queue, stuck, failing or not ready; or "" */
    const char *public_reason; /* as in struct error_details */
};

struct query_answer { /* raftd's response to a query, or a message of a stream */
    enum query_type query_type;
    bool has_more; /* the stream continues */
    uint64_t lease, ttl_ms, revision;
    bool holds_claim;
    uint64_t fence, remaining_ms, term;
    uint64_t election_timeout_ms; /* of the answer to `hold`; 0 if it has none */
    uint32_t node, leader;
    const char *cluster_id; /* NULL if the cluster has no id */
    const char *
        holder_description; /* names the holder or the leader, or the reason for a refusal; or NULL */
    bool is_other_node_leader;  /* another node leads */
    bool is_asked_to_step_down; /* the holder is asked to step down */
    bool is_duplicate_exec;     /* another exec with this name runs on this host */
    const char
        *grace_limit_setting; /* the setting that cuts the grace period short; NULL if none */
    bool is_start_awaited;    /* a step-down waits until the resources are ready */
    bool is_evicted;          /* the lease is no longer renewed, but has not expired yet */
    bool is_drained, has_better_candidate, is_preferred; /* see "Notes" in proto/PROTOCOL.md */
    bool is_shutdown;    /* `is_drained` comes from a shutdown of this host or of the cluster */
    bool is_last_resort; /* no other host would be a better holder */
    uint64_t failures_on_member;
    uint64_t attach_timeouts; /* consecutive earlier holders whose attach has timed out */
    uint64_t
        planned_move_id; /* identifies the last planned move that chose this standby; 0 if none */
    bool is_served_elsewhere; /* the holder is on another member, and no longer starting */
    const char *
        pause_description; /* says where the lock is paused and how to resume it; NULL if not paused */
    bool is_paused_here;
};

struct error_details {
    int code;              /* a negative error code; 0 if there is no error */
    int exit_status;       /* the exit status; 0 for the default */
    bool is_transient;     /* the error is transient, so a retry may succeed */
    bool hides_error_code; /* nothing was lost, so users are not shown the code */
    const char *text;      /* may be NULL */
    /* If `text` may quote a script, a file or a process, this is a constant that raftd shows to
     * unprivileged users instead. NULL if `text` is public. */
    const char *public_reason;
    enum release_cause release_cause;
    const struct cause *cause; /* reported to raftd; NULL if the resource gives no cause */
    uint32_t failing_ms;       /* as in struct instance_facts */
};

/* Whether this host could hold the resources. When results are combined, the highest value wins. */
enum fitness_status { FITNESS_FIT, FITNESS_UNKNOWN, FITNESS_UNFIT };

struct host_fitness {
    enum fitness_status status;
    const char *why;           /* NULL unless the host is FITNESS_UNFIT */
    const char *public_reason; /* as in struct error_details */
};

struct reloaded_settings {
    uint64_t grace_ms, max_check_age_ms;        /* as in struct supervisor_settings */
    bool retests_before_move, has_ready_script; /* as in struct supervisor_settings */
    bool has_new_lock_value;
    uint64_t planned_grace_ms; /* as in struct supervisor_settings */
    bool follows_leader;       /* as in struct supervisor_settings */
};

enum event_type {
    EVENT_TIMER, /* all other pending events have been handled */
    /* raftctl has to end before the program has started, by `signal` unless that is 0 */
    EVENT_SIGNAL,
    /* raftctl has died, and none of its processes is left. Either a guardian continues with its
     * copy of the state, or `answer` has the lease and the revision */
    EVENT_ORPHANED,
    EVENT_FITNESS, /* uses `fitness` */
    EVENT_RELOAD,  /* uses `reload` */

    EVENT_LINK_UP,
    EVENT_LINK_DOWN, /* the connection has ended or could not be made; uses `error` */
    EVENT_ANSWER,    /* uses `answer`, and `error` for a refusal or the end of a stream */

    /* The remaining events come from the resource with the index `resource_index`. */
    /* The resource is up, so the next one may start. With `is_starting` it is not ready yet, and
     * trouble.text may say why. The event is repeated when that changes */
    EVENT_UP,
    /* The resource has failed with `error`, and still has to be stopped. If the error is
     * transient and the program has not started, raftctl then waits outside the queue */
    EVENT_FAILED,
    /* the check that started at `check_started_at` has failed with `error`; the holder is not
     * ready */
    EVENT_CHECK_FAILED,
    EVENT_STUCK, /* the resource does not stop; trouble.text says what is left of it */
    EVENT_ENDS,  /* the resource's work is done or not needed. It still has to be stopped */
    /* the deadline has passed, so the resource's enforcer ends it. May have trouble.text */
    EVENT_EXPIRED,
    EVENT_ESCAPED, /* the resource has left the control group */
    /* raftctl has forwarded SIGTERM to the program, which is expected to end by itself */
    EVENT_SIGTERM_FORWARDED,
    EVENT_DOWN, /* the resource has stopped. For the program, `error` says how it ended */
};

struct supervisor_event {
    enum event_type type;
    uint64_t stalled_ms; /* how long raftctl was stalled with pending work since the last event */
    struct query_answer answer;
    struct error_details error;
    struct host_fitness fitness;
    struct reloaded_settings reload;
    int signal;
    uint32_t resource_index;
    const char *check_error; /* EVENT_FITNESS: why the check fails on this standby; or NULL */
    bool
        has_check_passed; /* EVENT_FITNESS: the standby's check has passed, not only at its first run */
    bool is_member_leader; /* EVENT_FITNESS: the check of a lock that follows the leader passes */
    /* EVENT_FITNESS: the check has failed, not only at its first run. EVENT_CHECK_FAILED: the check
     * has reached the holder's limit of failures. The checks continue */
    bool has_check_failed;
    uint64_t
        answered_consultation; /* EVENT_FITNESS: the number of the last consultation that has ended */
    /* EVENT_FITNESS: what fails to stop on this host and makes it unfit; or NULL */
    const char *stuck_unit_text;
    uint64_t check_started_at;
    bool is_starting;
    bool prints_own_messages; /* EVENT_UP: the resource prints its own messages */
    bool was_killed;          /* EVENT_DOWN: the program or a unit needed SIGKILL */
    bool
        is_exit_recorded; /* EVENT_DOWN: raftd knows the exit status, so a failure is not ENDING_DIED */
};

enum effect_type {
    EFFECT_CONNECT,    /* EVENT_LINK_UP or EVENT_LINK_DOWN follows */
    EFFECT_DISCONNECT, /* no further event of that connection follows */
    EFFECT_SEND,       /* sends `query` */
    EFFECT_GUARD,      /* starts a new guardian for the current place in the queue, if any */
    EFFECT_START,      /* starts `resource_index`, whose enforcer first gets the current deadline */
    EFFECT_STOP,       /* stops `resource_index`. EVENT_DOWN follows */
    EFFECT_DEADLINE,   /* passes the current deadline to all enforcers */
    EFFECT_NOTE,
    EFFECT_WARNING,
    EFFECT_PAUSE, /* `is_paused` of the tenure has changed. After a pause, see `is_health_monitored` */
};

struct effect {
    enum effect_type type;
    struct raftd_query query;
    uint32_t resource_index;
};

struct supervisor_effects { /* the caller performs these in order, before the next step */
    struct effect items[SUPERVISOR_EFFECTS_MAX];
    uint32_t count;
    char note[SUPERVISOR_TEXT_SIZE], warning[SUPERVISOR_TEXT_SIZE];
};

#endif
