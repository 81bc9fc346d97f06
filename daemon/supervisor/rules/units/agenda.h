/* agenda.h - decides what the unit manager does with the units of a lock. docs/design/supervisor.md
 * has the rules U1 to U17.
 *
 * The unit manager runs up to two commands at once: a *look*, which is `systemctl show`, and an
 * *action*. A new one replaces the one that still runs.
 *
 * Pure: events in, chores out, and the time is an argument. Threads: one. Ownership: plain data. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_AGENDA_H
#define RAFTD_SUPERVISOR_RULES_UNITS_AGENDA_H

#include "supervisor/rules/events.h"
#include "supervisor/rules/retry.h"
#include "supervisor/rules/units/installation.h"
#include "supervisor/rules/units/team.h"

enum agenda_order { AGENDA_WAIT, AGENDA_START, AGENDA_STOP, AGENDA_KILL };

enum agenda_news {
    AGENDA_FIT,
    AGENDA_UNFIT,
    AGENDA_UP, /* all were started. With a reason, one of them does not work at the moment */
    AGENDA_FAILED,
    AGENDA_STOPS, /* the unit that `why` names */
    AGENDA_STUCK,
    AGENDA_DOWN, /* the proof, after AGENDA_STOP or AGENDA_KILL */
};

#define AGENDA_NO_ANSWER "systemd does not answer"
#define AGENDA_KILLED "the units were killed, because "
#define AGENDA_TOO_LATE "the lease was not renewed in time"

struct agenda_report {
    enum agenda_news news;
    mono_ms until;    /* a standby reports again before this time */
    bool restarts;    /* AGENDA_UP: a unit does, or has since the last report */
    bool is_paused;   /* AGENDA_UP: the gate is open, and the operator starts the units */
    bool is_stuck;    /* AGENDA_UNFIT: a unit does not stop */
    bool was_stopped; /* AGENDA_FAILED: in good order, as by systemctl stop */
    char why[UNIT_WHY_SIZE];
    struct cause cause; /* AGENDA_UP, AGENDA_FAILED: if a single unit is the reason */
};

enum chore_type {
    CHORE_NONE,
    CHORE_LOOK, /* at the slots with `is_asked` */

    /* Actions. Most are about the slots with `is_picked`. Up to CHORE_RELOAD, they are the
     * survey's */
    CHORE_SEEK,         /* team_add() for units that may be companions, and are not loaded */
    CHORE_LIST_EARLIER, /* the units that systemd orders before it */
    CHORE_WRITE_GATES,  /* when all companions are known, it also removes those of former ones */
    CHORE_RELOAD,

    CHORE_OPEN,
    CHORE_RESET,
    CHORE_START,
    CHORE_LAUNCH, /* a start that is not awaited */
    CHORE_STOP,
    CHORE_NAME_USERS, /* of a mount */
    CHORE_END_USERS,  /* by SIGTERM */
    CHORE_KILL_USERS,

    /* These have no result */
    CHORE_LIST_GROUPS, /* for the guardian. If that fails, the unit manager seals */
    CHORE_CLOSE,       /* the gates, except those of handlers */
    CHORE_SEAL,        /* all gates */
    CHORE_KILL,        /* seals, and kills all listed groups */
    CHORE_KILL_PICKED, /* their groups */
    CHORE_FORGET,      /* the list of groups */
    CHORE_REPORT,
    CHORE_WARN,
    CHORE_TYPES,
};

enum { AGENDA_CHORES_MAX = 10 };

struct agenda_chores { /* to be done in this order, before the next step */
    enum chore_type items[AGENDA_CHORES_MAX];
    uint32_t count;
    struct agenda_report report;
    char warning[UNIT_WHY_SIZE];
};

enum agenda_event_type {
    AGENDA_TIMER,    /* also when a control group fills or empties */
    AGENDA_ORDERED,  /* `order` and `is_paused` */
    AGENDA_PAUSED,   /* `is_paused` has changed since AGENDA_START */
    AGENDA_LOOKED,   /* `text` is the output, also if it has failed */
    AGENDA_ACTED,    /* the same */
    AGENDA_RELOADED, /* systemd has read its units again */
    AGENDA_SEALED,   /* all gates were closed without an order. `text` may say why */
};

struct agenda_event {
    enum agenda_event_type type;
    enum agenda_order order;
    bool is_paused;   /* the operator starts and stops the units */
    const char *text; /* borrowed */
    bool has_failed;
    bool has_changed; /* CHORE_WRITE_GATES: systemd has to read them */
    bool is_foreign;  /* CHORE_WRITE_GATES has failed, because another lock has a unit */
    const struct installation_sight *sight; /* if agenda_asks_for_sight(); otherwise NULL */
};

struct agenda_settings {
    uint64_t grace_ms;
    uint64_t start_ms; /* 0: a start has no limit */
    bool ends_users;   /* of a mount that is busy */
    bool is_dry;       /* no unit is stopped, and the gates are only tried */
    struct team_overrides overrides;
};

enum agenda_phase { AGENDA_STANDS_BY, AGENDA_HOLDS, AGENDA_IS_STOPPING };

struct agenda { /* read only, outside this directory */
    struct agenda_settings settings;
    enum agenda_phase phase;
    mono_ms began; /* the phase */
    struct agenda_report last;

    bool is_looking;
    bool is_fresh;             /* no unit was told anything since the last good look began */
    bool has_read;             /* that look has ended in the last step */
    bool has_news;             /* and this is the first step that works with it */
    mono_ms asked_at, seen_at; /* when the present look began, and the last good one */
    uint64_t look_ms[2];       /* that the last two good ones have taken */
    struct retry look;
    uint32_t rounds;             /* of looks in a row that have found new units */
    char silence[UNIT_WHY_SIZE]; /* why the last look has failed; "": it has not */
    enum chore_type action;
    bool needs_verdict; /* of a standby, about that look */
    struct installation installation;

    struct agenda_survey { /* what is known to be right for the present version of the team */
        uint64_t sought, gated, reloaded; /* 1 + the version; 0: none */
        uint64_t listed;                  /* a hash of the groups */
        uint32_t ordered;                 /* named units */
        mono_ms at;
        bool has_begun, needs_reload, is_foreign;
        char trouble[UNIT_WHY_SIZE]; /* with the gates */
    } survey;

    struct agenda_hold {
        bool has_reset, is_up, has_failed, is_paused;
        uint32_t attempts;  /* of the present start that have failed */
        mono_ms attempt_at; /* these three are about the last attempt */
        bool has_failed_soon;
        char failure[UNIT_WHY_SIZE]; /* "": it has not failed, or that is judged */
    } hold;

    struct agenda_stop {
        bool is_ordered; /* and not only for units that run without the lock */
        bool is_sealed, is_stuck;
        bool is_judged; /* the round is, and the next look begins another one */
        mono_ms kill_at, sweep_at, handlers_at;
        mono_ms resists_since;    /* the first round without a proof; 0: there was none */
        const struct slot *mount; /* that is busy, */
        mono_ms busy_since;
        char users[UNIT_WHY_SIZE];
    } stop;

    struct team team;
};

/* `a` begins as zeros, with the named units in its team. `has_leftovers`: of an earlier holder. */
void agenda_init(struct agenda *a, const struct agenda_settings *settings, bool has_leftovers);
void agenda_configure(struct agenda *a, const struct agenda_settings *settings); /* at a reload */
/* The owner first sets `has_processes` of the guarded units. `out` is overwritten. Before the owner
 * sleeps, its last step has to be an AGENDA_TIMER without chores. */
void agenda_step(struct agenda *a, mono_ms now, const struct agenda_event *in,
                 struct agenda_chores *out);
mono_ms agenda_due(const struct agenda *a, mono_ms now); /* when AGENDA_TIMER is needed */

static inline bool agenda_is_open(const struct agenda *a) /* so AGENDA_SEALED may come */
{
    return a->phase == AGENDA_HOLDS && a->team.is_open;
}

/* Each verdict and each start follows such an event. A stop must not wait for a disk. */
static inline bool agenda_asks_for_sight(const struct agenda *a, enum agenda_event_type type)
{
    return (type == AGENDA_LOOKED || type == AGENDA_ACTED) && a->phase != AGENDA_IS_STOPPING &&
           !a->settings.is_dry;
}

static inline bool agenda_knows_team(const struct agenda *a)
{
    return a->survey.sought == 1 + a->team.version;
}

/* For raftctl, from the last report of a unit manager without the lock. */
enum { AGENDA_FIRST_MS = 4000 }; /* for the first report */
struct fitness agenda_fitness(const struct agenda_report *last, mono_ms now);

#endif
