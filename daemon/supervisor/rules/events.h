/* events.h - what the supervisor is told, and what it orders. Texts are borrowed for one step. */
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

enum ending {                  /* the reason for a release. No safety rests on it */
              ENDING_RELEASED, /* the work is done, so raftd misses no holder */
              ENDING_DIED,
              ENDING_CHECK_FAILED,
              ENDING_STOPPED,
              ENDING_ADDRESS_TAKEN,
              ENDING_ATTACH_TIMEOUT,
};

/* The requests of proto/PROTOCOL.md. */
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
    QUERY_MOVE_LOCK, /* to this member */
    QUERY_SET_VALUE, /* enter-lock again, which keeps the place and the fence */
    QUERY_TYPES,
};

struct query {
    enum query_type type;
    uint64_t lease, ttl_ms;
    uint64_t only_entry; /* remove the lease only if its key has this revision; 0: in any case */
    uint32_t linger_ms;  /* for how long a resource can outlast all processes */
    bool names_group;    /* raftd may end the lease when raftctl's control group is empty */
    bool runs;           /* all resources are ready */
    bool has_paused;     /* a holder has left its units and its check to the operator */
    bool stops;          /* a holder ends them */
    bool is_failing;     /* a holder keeps the lock as the last resort */
    bool has_failed, has_failed_check; /* a holder stops for that reason */
    enum ending ending;
    bool was_killed;                                 /* a planned stop needed SIGKILL */
    uint64_t fence;                                  /* of the holder that is to be moved */
    bool is_doubtful, is_proven, is_tried, is_stuck; /* for raftd's note of the contestant */
    uint64_t confirms;                               /* this choice; 0: none */
    const char *why;        /* it is outside, stuck, doubtful or not ready; "": no reason */
    const char *public_why; /* as in struct trouble */
};

struct answer { /* also a message of a stream */
    enum query_type to;
    bool has_more; /* the stream goes on */
    uint64_t lease, ttl_ms, revision;
    bool holds;
    uint64_t fence, remaining_ms, term;
    uint32_t node, leader;
    const char *cluster_id; /* NULL: it has none */
    const char *where; /* names the holder or the leader, or gives the reason for a no; or NULL */
    bool is_taken;     /* another node leads */
    bool is_asked;     /* to step down */
    bool is_duplicate; /* another exec with this name runs on this host */
    const char *stop_limit; /* the setting that leaves less than the grace for that; NULL: none */
    bool is_awaited;        /* a step-down waits until the resources are ready */
    bool is_evicted;        /* the lease still has the time of its last renewal */
    bool is_drained, is_outdone, is_preferred; /* "Notes" in proto/PROTOCOL.md */
    bool is_last_resort;                       /* the same */
    uint64_t failures;
    uint64_t attach_timeouts; /* that have ended the holders before this one, in a row */
    uint64_t choice;          /* the last one of this standby by a planned move; 0: none */
    bool is_served_elsewhere; /* the holder is on another member, and no longer starting */
    const char *pause; /* says where the lock is paused, and what ends that; NULL: it is not */
    bool is_paused_here;
};

struct trouble {
    int code;         /* negative; 0: there is no trouble */
    int status;       /* the exit status; 0: the usual one */
    bool may_pass;    /* the next attempt may succeed */
    bool is_routine;  /* nothing was lost, so people are not shown the code */
    const char *text; /* NULL: none */
    /* If the text may quote a script, a file or a process, this is a constant that raftd shows to
     * unprivileged users instead. NULL: the text is public. */
    const char *public_why;
    enum ending ending;
    const struct cause *cause; /* for raftd; NULL: the resource names none */
    uint32_t failing_ms;       /* as in struct instance_facts */
};

/* Could this host hold the resources? Of several verdicts, the one that is later here counts. */
enum fitness_verdict { FITNESS_FIT, FITNESS_UNKNOWN, FITNESS_UNFIT };

struct fitness {
    enum fitness_verdict verdict;
    const char *why;        /* NULL unless the verdict is FITNESS_UNFIT */
    const char *public_why; /* as in struct trouble */
};

struct new_settings {
    uint64_t grace_ms, doubt_ms; /* as in struct supervisor_settings */
    bool consults, has_ready;    /* the same */
    bool has_new_value;
    uint64_t planned_grace_ms; /* as in struct supervisor_settings */
    bool follows_leader;       /* the same */
};

enum event_type {
    EVENT_TIMER,  /* all other events that had come are handled */
    EVENT_SIGNAL, /* raftctl ends before the program has started, by `signal` unless that is 0 */
    /* raftctl has died, and none of its processes is left. This is a guardian's copy, or `answer`
     * has the lease and the revision */
    EVENT_ORPHANED,
    EVENT_FITNESS, /* `fitness` */
    EVENT_RELOAD,  /* `reload` */

    EVENT_LINK_UP,
    EVENT_LINK_DOWN, /* or it was not made: `trouble` */
    EVENT_ANSWER,    /* `answer`; with `trouble` if it is a refusal, or the end of a stream */

    /* From the resource with the number `resource`: */
    /* The next one may start. With `is_starting`, it is not ready, and trouble.text may say why. It
     * is reported again when that changes */
    EVENT_UP,
    /* `trouble`. It still has to be stopped. If that may pass, and the program has not started,
     * raftctl then waits outside the line */
    EVENT_FAILED,
    EVENT_AILS,  /* `trouble`: a check that `began` has failed, and the holder is not ready */
    EVENT_STUCK, /* it was told to stop, and trouble.text says what is left of it */
    EVENT_ENDS,  /* its work is done, or not needed. It still has to be stopped */
    /* its enforcer ends it, because the deadline has passed. May have trouble.text */
    EVENT_EXPIRED,
    EVENT_ESCAPED, /* it has left the control group */
    EVENT_DOWN,    /* nothing is left of it. From the program, `trouble` says how it has ended */
};

struct supervisor_event {
    enum event_type type;
    uint64_t stalled_ms; /* since the last event, raftctl had work for so long, and did not run */
    struct answer answer;
    struct trouble trouble;
    struct fitness fitness;
    struct new_settings reload;
    int signal;
    uint32_t resource;
    const char *doubt; /* EVENT_FITNESS: why the check fails on this standby; NULL: it does not */
    bool has_passed;   /* EVENT_FITNESS: that check has passed, and not only at its first run */
    bool leads;        /* EVENT_FITNESS: the check of a lock that follows the leader passes */
    /* EVENT_FITNESS: it has failed, and not only at its first run. EVENT_AILS: it has failed as
     * often as a holder's check may. The checks go on */
    bool has_failed;
    uint64_t consulted; /* EVENT_FITNESS: the number of the last consultation that has ended */
    /* EVENT_FITNESS: what does not stop on this host, which is unfit; NULL: nothing */
    const char *leftover;
    uint64_t began;
    bool is_starting;
    bool is_told;     /* EVENT_UP: the resource makes its own notes */
    bool was_killed;  /* EVENT_DOWN: the program or a unit needed SIGKILL */
    bool is_recorded; /* EVENT_DOWN: raftd knows the exit status, so a failure is no death */
};

enum effect_type {
    EFFECT_CONNECT,    /* EVENT_LINK_UP or EVENT_LINK_DOWN follows */
    EFFECT_DISCONNECT, /* no event of that link follows */
    EFFECT_SEND,       /* `query` */
    EFFECT_GUARD,      /* a new guardian takes over the place in the line, if there is a place */
    EFFECT_START,      /* `resource`. Its enforcer first gets the present deadline */
    EFFECT_STOP,       /* `resource`. EVENT_DOWN follows */
    EFFECT_DEADLINE,   /* all enforcers get the present deadline */
    EFFECT_NOTE,
    EFFECT_WARNING,
    EFFECT_PAUSE, /* `is_paused` of the tenure has changed. After a pause, see `is_watched` */
};

struct effect {
    enum effect_type type;
    struct query query;
    uint32_t resource;
};

struct supervisor_effects { /* to be carried out in this order, before the next step */
    struct effect items[SUPERVISOR_EFFECTS_MAX];
    uint32_t count;
    char note[SUPERVISOR_TEXT_SIZE], warning[SUPERVISOR_TEXT_SIZE];
};

#endif
