/* events.h - the input (events) and output (effects) of the supervisor's state machine. Strings are
 * borrowed for one step. */
#ifndef RAFTD_SUPERVISOR_RULES_EVENTS_H
#define RAFTD_SUPERVISOR_RULES_EVENTS_H

#include <stdint.h>

#include "base/cause.h"

enum {
    SUPERVISOR_TEXT_SIZE = 4200, /* holds the longest message of raftd */
    SUPERVISOR_EFFECTS_MAX = 12,
};

#define PUBLIC_WHY_CHECK "the check does not pass"
#define PUBLIC_WHY_STUCK "its work does not stop"

enum ending {                  /* the reason for a release. Safety does not depend on it */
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

struct query {
    enum query_type type;
    uint64_t lease, ttl_ms;
    uint64_t
        only_if_revision; /* remove the lease only if its key has this revision; 0: in any case */
    uint32_t linger_ms;   /* how long a resource can remain after all processes have ended */
    bool binds_to_cgroup; /* raftd may end the lease when raftctl's control group is empty */
    bool runs;            /* all resources are ready */
    bool has_paused;      /* a holder has left its units and its check to the operator */
    bool stops;           /* a holder is stopping its resources */
    bool is_failing;      /* a failing holder keeps the lock as the last resort */
    bool has_failed, has_failed_check; /* why a holder is stopping */
    enum ending ending;
    bool was_killed; /* a planned stop needed SIGKILL */
    uint64_t fence;  /* the fencing token of the holder that is to be moved */
    /* for the candidate's status record in raftd */
    bool is_check_failing, is_proven, is_tried, is_stuck;
    uint64_t confirms; /* the `choice` that this standby confirms; 0 if none */
    const char *why;   /* why the host is outside the queue, stuck, failing or not ready; or "" */
    const char *public_reason; /* as in struct trouble */
};

struct query_answer { /* raftd's response to a query, or a message of a stream */
    enum query_type to;
    bool has_more; /* the stream continues */
    uint64_t lease, ttl_ms, revision;
    bool holds;
    uint64_t fence, remaining_ms, term;
    uint32_t node, leader;
    const char *cluster_id; /* NULL if the cluster has no id */
    const char *where; /* names the holder or the leader, or the reason for a refusal; or NULL */
    bool is_taken;     /* another node leads */
    bool is_asked;     /* the holder is asked to step down */
    bool is_duplicate; /* another exec with this name runs on this host */
    const char *stop_limit; /* the setting that cuts the grace period short; NULL if none */
    bool is_awaited;        /* a step-down waits until the resources are ready */
    bool is_evicted;        /* the lease is no longer renewed, but has not expired yet */
    bool is_drained, has_better_candidate, is_preferred; /* see "Notes" in proto/PROTOCOL.md */
    bool is_last_resort; /* no other host would be a better holder */
    uint64_t failures;
    uint64_t attach_timeouts; /* consecutive earlier holders whose attach has timed out */
    uint64_t choice; /* identifies the last planned move that chose this standby; 0 if none */
    bool is_served_elsewhere; /* the holder is on another member, and no longer starting */
    const char *pause; /* says where the lock is paused and how to resume it; NULL if not paused */
    bool is_paused_here;
};

struct trouble {
    int code;          /* a negative error code; 0 if there is no error */
    int status;        /* the exit status; 0 for the default */
    bool is_transient; /* the error is transient, so a retry may succeed */
    bool is_routine;   /* nothing was lost, so users are not shown the code */
    const char *text;  /* may be NULL */
    /* If `text` may quote a script, a file or a process, this is a constant that raftd shows to
     * unprivileged users instead. NULL if `text` is public. */
    const char *public_reason;
    enum ending ending;
    const struct cause *cause; /* reported to raftd; NULL if the resource gives no cause */
    uint32_t failing_ms;       /* as in struct instance_facts */
};

/* Whether this host could hold the resources. When results are combined, the highest value wins. */
enum fitness_status { FITNESS_FIT, FITNESS_UNKNOWN, FITNESS_UNFIT };

struct fitness {
    enum fitness_status status;
    const char *why;           /* NULL unless the host is FITNESS_UNFIT */
    const char *public_reason; /* as in struct trouble */
};

struct reloaded_settings {
    uint64_t grace_ms, check_age_ms; /* as in struct supervisor_settings */
    bool consults, has_ready;        /* as in struct supervisor_settings */
    bool has_new_value;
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
    EVENT_LINK_DOWN, /* the connection has ended or could not be made; uses `trouble` */
    EVENT_ANSWER,    /* uses `answer`, and `trouble` for a refusal or the end of a stream */

    /* The remaining events come from the resource with the index `resource`. */
    /* The resource is up, so the next one may start. With `is_starting` it is not ready yet, and
     * trouble.text may say why. The event is repeated when that changes */
    EVENT_UP,
    /* The resource has failed with `trouble`, and still has to be stopped. If the error is
     * transient and the program has not started, raftctl then waits outside the queue */
    EVENT_FAILED,
    /* the check that started at `began` has failed with `trouble`; the holder is not ready */
    EVENT_CHECK_FAILED,
    EVENT_STUCK, /* the resource does not stop; trouble.text says what is left of it */
    EVENT_ENDS,  /* the resource's work is done or not needed. It still has to be stopped */
    /* the deadline has passed, so the resource's enforcer ends it. May have trouble.text */
    EVENT_EXPIRED,
    EVENT_ESCAPED, /* the resource has left the control group */
    EVENT_DOWN,    /* the resource has stopped. For the program, `trouble` says how it ended */
};

struct supervisor_event {
    enum event_type type;
    uint64_t stalled_ms; /* how long raftctl was stalled with pending work since the last event */
    struct query_answer answer;
    struct trouble trouble;
    struct fitness fitness;
    struct reloaded_settings reload;
    int signal;
    uint32_t resource;
    const char *check_error; /* EVENT_FITNESS: why the check fails on this standby; or NULL */
    bool has_passed; /* EVENT_FITNESS: the standby's check has passed, not only at its first run */
    bool leads;      /* EVENT_FITNESS: the check of a lock that follows the leader passes */
    /* EVENT_FITNESS: the check has failed, not only at its first run. EVENT_CHECK_FAILED: the check
     * has reached the holder's limit of failures. The checks continue */
    bool has_failed;
    uint64_t consulted; /* EVENT_FITNESS: the number of the last consultation that has ended */
    /* EVENT_FITNESS: what fails to stop on this host and makes it unfit; or NULL */
    const char *leftover;
    uint64_t began;
    bool is_starting;
    bool prints_own_messages; /* EVENT_UP: the resource prints its own messages */
    bool was_killed;          /* EVENT_DOWN: the program or a unit needed SIGKILL */
    bool is_recorded; /* EVENT_DOWN: raftd knows the exit status, so a failure is not ENDING_DIED */
};

enum effect_type {
    EFFECT_CONNECT,    /* EVENT_LINK_UP or EVENT_LINK_DOWN follows */
    EFFECT_DISCONNECT, /* no further event of that connection follows */
    EFFECT_SEND,       /* sends `query` */
    EFFECT_GUARD,      /* starts a new guardian for the current place in the queue, if any */
    EFFECT_START,      /* starts `resource`, whose enforcer first gets the current deadline */
    EFFECT_STOP,       /* stops `resource`. EVENT_DOWN follows */
    EFFECT_DEADLINE,   /* passes the current deadline to all enforcers */
    EFFECT_NOTE,
    EFFECT_WARNING,
    EFFECT_PAUSE, /* `is_paused` of the tenure has changed. After a pause, see `is_watched` */
};

struct effect {
    enum effect_type type;
    struct query query;
    uint32_t resource;
};

struct supervisor_effects { /* the caller performs these in order, before the next step */
    struct effect items[SUPERVISOR_EFFECTS_MAX];
    uint32_t count;
    char note[SUPERVISOR_TEXT_SIZE], warning[SUPERVISOR_TEXT_SIZE];
};

#endif
