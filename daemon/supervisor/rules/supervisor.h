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

enum phase {
    PHASE_OUTSIDE,   /* this host could not hold the resources, or that is not known yet */
    PHASE_WAITING,   /* for the claim */
    PHASE_STARTING,  /* one resource after the other */
    PHASE_ACTIVE,    /* all are up */
    PHASE_STOPPING,  /* one resource after the other */
    PHASE_RELEASING, /* all are down, and raftd is told */
    PHASE_DONE,      /* `outcome` is final */
};

enum resource_state { RESOURCE_DOWN, RESOURCE_STARTING, RESOURCE_UP, RESOURCE_STOPPING };

struct resource_traits { /* what ends it if raftctl is dead */
    uint32_t linger_ms;  /* the kernel does, so long after the last process; 0: it ends with them.
                          * With a short TTL, it also does at deadline_kill_at() */
    bool outlasts_group; /* an empty control group proves nothing about it */
    /* It does not fail in a pause. Afterwards it is not ready until its next EVENT_UP */
    bool is_watched;
};

struct claim_kind;
extern const struct claim_kind claim_of_leadership, claim_of_lock;

struct supervisor_settings {
    const struct claim_kind *kind;
    uint64_t ttl_ms;           /* of a lock */
    uint64_t grace_ms;         /* from SIGTERM to SIGKILL after a failure or a lost claim */
    uint64_t planned_grace_ms; /* the same in a planned stop, if it is longer */
    uint64_t wait_ms;          /* for the claim; UINT64_MAX: no limit */
    bool tries_once;           /* the wait also ends when another client has the claim */
    bool stays;                /* instead of an exit with 75, it returns to the line */
    bool follows_start;        /* a standby soon learns that the holder is no longer starting */
    bool consults; /* before a planned move, a standby runs --ready or asks its provider (A10) */
    uint64_t prefer_ms;  /* in the line, after which a preferred member asks for the lock */
    uint64_t doubt_ms;   /* the age that a standby's check may have; 0: standbys are not checked */
    bool follows_leader; /* the lock belongs on the member that leads */
    bool has_ready;      /* --ready may keep all hosts out of the line */
    bool has_cpu_quota;  /* raftctl's control group has, so the program can use up its time */
    bool has_priority;   /* raftctl has the nice value of the shipped units, or a better one */
    struct resource_traits resources[SUPERVISOR_RESOURCES_MAX];
    uint32_t resources_count;
    const char *program, *socket; /* for messages */
    const char *absent;           /* why the program cannot be run now; NULL: it can */
};

struct tenure { /* all that belongs to one place in the line, and so to one fence */
    struct deadline deadline;
    uint64_t lease;   /* 0: none yet */
    uint64_t entered; /* the revision at which its key was written; 0: not yet */
    uint64_t term;    /* these three are from the last answer */
    uint32_t node;
    char cluster_id[64];
    bool is_asked, is_awaited; /* as in struct answer */
    bool leads;                /* as in the last EVENT_FITNESS */
    struct retry request;      /* when it may ask for the lock again because its member leads */
    char stop_limit[64];       /* the same; "": none */
    bool is_served_elsewhere;  /* the same */
    uint64_t attach_timeouts;  /* the same, but it does not shrink */
    bool is_paused;     /* the lock is tied to this member, and the operator runs the service */
    bool has_waited;    /* behind another holder */
    bool is_replaced;   /* the lock is lost, and the next holder may be starting */
    mono_ms fit_since;  /* in the line, and with the present result of the check */
    mono_ms outdone_at; /* since then, and since its start, a better one waits; 0: none does */

    /* The check of a holder without a program has failed. raftd is asked for a better host */
    enum { FAILURE_NONE, FAILURE_IS_NEW, FAILURE_IS_SENT, FAILURE_IS_BORNE } failure;
    char failure_why[512];

    uint64_t choice, confirmed; /* as in struct answer; the last one that it has confirmed */
    bool has_consulted;         /* or does so now, because it is about to ask for the lock */
    bool told_delay;            /* of that request, after failures on this member */

    enum { VALUE_IS_SET, VALUE_IS_NEW, VALUE_IS_SENT } value; /* of the key, after a reload */
    bool told_value;                                          /* raftd has refused it */

    enum resource_state resources[SUPERVISOR_RESOURCES_MAX];
    uint32_t started;                       /* the number of resources that were told to start */
    bool unready[SUPERVISOR_RESOURCES_MAX]; /* it is up, and starts or restarts */
    char ailment[256];                      /* why one of them does; "": no reason is known */
    const char *public_ailment;             /* as `public_why` in struct trouble */
    uint32_t ailing;                        /* the number of that one */
    bool runs;                              /* all were ready, */
    mono_ms ran_at;                         /* at this time */
    char stuck[256];                        /* see EVENT_STUCK; "": it is not */
    struct deadline alarm; /* only its questions count: see supervisor_raises_alarm() */
    uint64_t alarm_lease;  /* 0: none yet */
    bool has_escaped;      /* one has left the control group */
    bool is_orphan;        /* see EVENT_ORPHANED */
    bool returns;          /* to PHASE_OUTSIDE, after the release */
    bool has_failed;       /* and it pauses there */
    mono_ms stopped_at;    /* when the program was stopped against its will; 0: it was not */
    bool is_moving;        /* a planned move is the reason for the stop */
    bool was_killed;       /* that stop needed SIGKILL */
    enum ending ending;
    mono_ms cause_at;   /* when the cause of a present trouble was last replaced */
    bool has_end_cause; /* the facts say why this run ends */
    mono_ms release_by;
    bool has_sent_release; /* on this link */
};

struct outcome {
    int code;   /* negative: an error with a message; 0: the program has ended by itself */
    int status; /* the exit status */
    int signal; /* raftctl has to end by this signal; 0: none */
    uint32_t leader;
    bool is_routine;
    char message[SUPERVISOR_TEXT_SIZE];
};

enum trial {             /* of this host as a holder, since a check has last passed on any holder */
             TRIAL_OPEN, /* it has not had its turn, or its check has recovered since then */
             TRIAL_FAILED,  /* its check has failed */
             TRIAL_REFUTED, /* its check has passed only while it waited, so that proves nothing */
};

struct supervisor { /* read only, outside this directory */
    struct supervisor_settings settings;
    enum phase phase;
    struct tenure tenure;
    struct outcome outcome;
    struct instance_facts facts; /* only the cause and what belongs to it: see facts.h */
    mono_ms began;
    bool is_short;    /* the claim has the timing of a short TTL */
    uint64_t guarded; /* the entry that the last EFFECT_GUARD was for */

    enum { LINK_CLOSED, LINK_OPENING, LINK_OPEN } link;
    bool has_stream;
    struct retry retry;

    /* What is known about the wait */
    bool has_to_wait;  /* raftd has answered no */
    bool is_taken;     /* its last answer named another holder, or another node as the leader */
    bool is_duplicate; /* as in the last answer */
    uint32_t leader;   /* 0: none is known */
    char where[1024];  /* raftd's reason, as part of a sentence; "": none yet */
    char missing[SUPERVISOR_TEXT_SIZE];                /* why raftd does not answer; "": it does */
    bool told_missing, told_waiting, told_doubt, told; /* by a note; the last: by any */

    /* Its standing (standing.h) */
    char unfit[1024];         /* why this host stays outside; "": it does not */
    const char *public_unfit; /* as `public_why` in struct trouble */
    char doubt[256];          /* as in the last EVENT_FITNESS; "": none */
    char leftover[256];       /* the same */
    bool is_proven;           /* its check has passed while it waited */
    enum trial trial;
    bool is_drained;
    char paused[640]; /* as `pause` of the last answer; "": none */
    bool is_paused_here;
    uint64_t consultation, consulted; /* the numbers of the last one that has begun, and ended */
    struct retry pause;               /* after a failure; `at` is 0 when it is over */
};

void supervisor_init(struct supervisor *s, const struct supervisor_settings *settings, mono_ms now);

/* Not in PHASE_DONE. `out` is overwritten. */
void supervisor_step(struct supervisor *s, mono_ms now, const struct supervisor_event *in,
                     struct supervisor_effects *out);

/* When EVENT_TIMER is needed. It also has to follow each group of other events. */
mono_ms supervisor_due(const struct supervisor *s);

/* The longest sleep that still shows a stall. raftctl cannot see for how long an answer has waited
 * for it, so it has to wake up while a question is open. UINT64_MAX: no limit. */
static inline uint64_t supervisor_sleep_ms_max(const struct supervisor *s)
{
    const struct deadline *d = &s->tenure.deadline;

    return d->fence && d->open && !d->lost ? deadline_margin_ms(d) / 2 : UINT64_MAX;
}

/* Returns the time from SIGTERM to SIGKILL in a planned stop. The deadline of the claim still
 * applies, so mutual exclusion does not depend on this time. */
static inline uint64_t supervisor_planned_grace_ms(const struct supervisor *s)
{
    return max_u64(s->settings.planned_grace_ms, s->settings.grace_ms);
}

/* Returns what raftd is told about this instance. The caller adds the facts from the options. */
struct instance_facts supervisor_facts(const struct supervisor *s);

/* As keepalived calls it: MASTER, BACKUP or FAULT. NULL: it is changing. */
const char *supervisor_role(const struct supervisor *s);
/* One line for people: whether this host holds or waits, and why. */
void supervisor_describe(const struct supervisor *s, char *text, size_t size);

static inline const char *supervisor_program_name(const struct supervisor *s)
{
    return s->settings.program ? s->settings.program : "The holder";
}

/* S6. The lock is lost, and a resource does not stop. A note with a new lease says so. */
static inline bool supervisor_raises_alarm(const struct supervisor *s)
{
    return s->phase == PHASE_STOPPING && s->tenure.deadline.lost && s->tenure.stuck[0] &&
           s->settings.kind == &claim_of_lock;
}

/* Is raftd about to store what a reload has changed? */
static inline bool supervisor_is_storing(const struct supervisor *s)
{
    return s->tenure.value != VALUE_IS_SET && !s->tenure.told_value && s->link == LINK_OPEN &&
           s->phase != PHASE_OUTSIDE && s->phase < PHASE_STOPPING;
}

/* Was the last resource told to start? From then on, the claim is never sought again. */
static inline bool supervisor_has_program(const struct supervisor *s)
{
    return s->tenure.started == s->settings.resources_count;
}

#endif
