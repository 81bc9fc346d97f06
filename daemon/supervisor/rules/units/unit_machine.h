/* unit_machine.h - the state machine that decides what the unit manager does with the units of a
 * lock. docs/design/supervisor.md has the rules U1 to U17.
 *
 * The unit manager runs up to two things at once: a *poll*, which is `systemctl show`, and one
 * other action that has a result. A new one replaces the one that still runs.
 *
 * Pure: events in, actions out, and the time is an argument. Threads: one. Ownership: plain
 * data. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_UNIT_MACHINE_H
#define RAFTD_SUPERVISOR_RULES_UNITS_UNIT_MACHINE_H

#include "supervisor/rules/events.h"
#include "supervisor/rules/retry.h"
#include "supervisor/rules/units/installation.h"
#include "supervisor/rules/units/unit_group.h"

enum unit_machine_command {
    UNIT_COMMAND_WAIT,
    UNIT_COMMAND_START,
    UNIT_COMMAND_STOP,
    UNIT_COMMAND_KILL
};

enum unit_report_type {
    UNIT_REPORT_FIT,
    UNIT_REPORT_UNFIT,
    UNIT_REPORT_UP, /* all units were started. If there is a reason, one of them does not work now */
    UNIT_REPORT_FAILED,
    UNIT_REPORT_STOPPING, /* the unit that `why` names is being stopped */
    UNIT_REPORT_STUCK,
    UNIT_REPORT_DOWN, /* all units are proven down, after UNIT_COMMAND_STOP or UNIT_COMMAND_KILL */
};

#define UNIT_WHY_NO_ANSWER "systemd does not answer"
#define UNIT_WHY_KILLED "the units were killed, because "
#define UNIT_WHY_TOO_LATE "the lease was not renewed in time"

struct unit_report {
    enum unit_report_type type;
    mono_ms valid_until; /* a standby reports again before this time */
    bool is_restarting;  /* UNIT_REPORT_UP: a unit restarts, or has since the last report */
    bool is_paused;      /* UNIT_REPORT_UP: the gate is open, and the operator starts the units */
    bool is_stuck;       /* UNIT_REPORT_UNFIT: a unit does not stop */
    bool was_stopped;    /* UNIT_REPORT_FAILED: a unit was stopped cleanly, as by systemctl stop */
    char why[UNIT_WHY_SIZE];
    struct cause cause; /* UNIT_REPORT_UP, UNIT_REPORT_FAILED: if a single unit is the reason */
};

enum unit_action {
    UNIT_ACTION_NONE,
    UNIT_ACTION_POLL, /* polls the units with `is_in_poll` */

    /* These actions have a result. Most apply to the units with `is_action_target`. Those up to
     * UNIT_ACTION_RELOAD belong to the discovery of units */
    UNIT_ACTION_FIND_COMPANIONS, /* unit_group_add() for units that may be companions, and are not loaded */
    UNIT_ACTION_LIST_EARLIER, /* lists the units that systemd orders before the picked one */
    UNIT_ACTION_WRITE_GATES, /* when all companions are known, it also removes those of former ones */
    UNIT_ACTION_RELOAD,

    UNIT_ACTION_OPEN_GATES,
    UNIT_ACTION_RESET_FAILED,
    UNIT_ACTION_START,
    UNIT_ACTION_LAUNCH, /* a start that is not awaited */
    UNIT_ACTION_STOP,
    UNIT_ACTION_NAME_USERS, /* lists the processes that use a mount */
    UNIT_ACTION_END_USERS,  /* sends them SIGTERM */
    UNIT_ACTION_KILL_USERS,

    /* These actions have no result */
    UNIT_ACTION_LIST_CGROUPS, /* lists the control groups for the guardian. A failure closes all gates */
    UNIT_ACTION_CLOSE_GATES,    /* closes the gates, except those of handlers */
    UNIT_ACTION_SEAL,           /* closes all gates */
    UNIT_ACTION_KILL,           /* closes all gates, and kills all listed control groups */
    UNIT_ACTION_KILL_PICKED,    /* kills the control groups of the picked units */
    UNIT_ACTION_FORGET_CGROUPS, /* clears the list of control groups */
    UNIT_ACTION_REPORT,
    UNIT_ACTION_WARN,
    UNIT_ACTION_TYPES,
};

enum { UNIT_ACTIONS_MAX = 10 };

struct unit_actions { /* the caller performs these in order, before the next step */
    enum unit_action items[UNIT_ACTIONS_MAX];
    uint32_t count;
    struct unit_report report;
    char warning[UNIT_WHY_SIZE];
};

enum unit_event_type {
    UNIT_EVENT_TIMER,    /* also when a control group fills or empties */
    UNIT_EVENT_COMMAND,  /* a command from raftctl, with `is_paused` */
    UNIT_EVENT_PAUSED,   /* `is_paused` has changed since UNIT_COMMAND_START */
    UNIT_EVENT_POLLED,   /* a poll has ended; `output` is its output, even after a failure */
    UNIT_EVENT_ACTED,    /* an action has ended; `output` is its output */
    UNIT_EVENT_RELOADED, /* systemd has read its units again */
    UNIT_EVENT_SEALED,   /* all gates were closed without a command. `output` may say why */
};

struct unit_event {
    enum unit_event_type type;
    enum unit_machine_command command;
    bool is_paused;     /* the operator starts and stops the units */
    const char *output; /* borrowed */
    bool has_failed;
    bool have_gates_changed; /* UNIT_ACTION_WRITE_GATES: systemd has to read the gates again */
    bool
        is_owned_by_other_lock; /* UNIT_ACTION_WRITE_GATES has failed, because another lock has a unit */
    const struct package_state
        *package_state; /* if unit_machine_needs_package_state(); otherwise NULL */
};

struct unit_machine_settings {
    uint64_t grace_ms;
    uint64_t start_timeout_ms; /* 0 if a start has no limit */
    bool kills_mount_users;    /* end the processes that keep a mount busy */
    bool is_dry_run;           /* no unit is stopped, and the gates are only tried */
    struct unit_group_overrides overrides;
};

enum unit_machine_phase { UNIT_PHASE_STANDBY, UNIT_PHASE_HOLDING, UNIT_PHASE_STOPPING };

struct unit_machine { /* read-only outside this directory */
    struct unit_machine_settings settings;
    enum unit_machine_phase phase;
    mono_ms phase_began_at; /* when the phase began */
    struct unit_report last_report;

    bool is_polling;
    bool is_poll_current;     /* no unit got a command since the last successful poll began */
    bool has_poll_just_ended; /* that poll has ended in the last step */
    bool has_new_poll;        /* this is the first step that uses that poll's result */
    mono_ms poll_started_at,
        last_good_poll_at;         /* when the current poll began, and the last successful one */
    uint64_t poll_durations_ms[2]; /* durations of the last two successful polls */
    struct retry poll_schedule;
    uint32_t discovery_rounds;      /* consecutive polls that have found new units */
    char poll_error[UNIT_WHY_SIZE]; /* why the last poll failed; "" if it succeeded */
    enum unit_action running_action;
    bool needs_evaluation; /* a standby has yet to evaluate that poll */
    struct installation installation;

    struct unit_discovery { /* what is up to date for the current version of the unit group */
        uint64_t searched_version, gates_written_version,
            reloaded_version;         /* 1 + the version for which this step is done; or 0 */
        uint64_t listed_cgroups_hash; /* a hash of the listed control groups */
        uint32_t ordered_unit_count;  /* the number of named units whose order is known */
        mono_ms restarted_at;
        bool has_begun, needs_reload, is_owned_by_other_lock;
        char gate_write_error[UNIT_WHY_SIZE]; /* why the gates could not be written */
    } discovery;

    struct unit_hold_state {
        bool has_reset_failed_units, is_up, has_failed, is_paused;
        uint64_t stop_timeout_ms;      /* of all units, as of the last report */
        uint32_t failed_start_count;   /* failed attempts of the current start */
        mono_ms last_start_attempt_at; /* these three are about the last attempt */
        bool has_start_failed_fast;
        /* "" if the attempt has not failed, or its failure is evaluated */
        char start_error[UNIT_WHY_SIZE];
    } hold;

    struct unit_stop_state {
        bool is_requested; /* raftctl has asked for the stop, as opposed to a stop of stray units */
        bool are_all_gates_closed, is_stuck;
        bool is_round_evaluated; /* the round is evaluated, and the next poll begins another one */
        mono_ms kill_at, next_kill_at, handlers_deadline;
        mono_ms not_stopping_since; /* time of the first round that left a unit running; or 0 */
        const struct unit_slot *busy_mount; /* the mount that is busy */
        mono_ms mount_busy_since;
        char mount_user_names[UNIT_WHY_SIZE];
    } stop;

    struct unit_group group;
};

/* Initializes the units' state machine. `a` has to be all zeros, except for the named units in its
 * unit group. `has_leftovers` says that an earlier holder may have left units running, which are
 * then killed. */
void unit_machine_init(struct unit_machine *a, const struct unit_machine_settings *settings,
                       bool has_leftovers);
void unit_machine_configure(struct unit_machine *a,
                            const struct unit_machine_settings *settings); /* for a reload */
/* Handles one event, and overwrites `out` with the actions to perform. The caller first sets
 * `has_processes` of the guarded units. Before the caller sleeps, its last step has to be an
 * UNIT_EVENT_TIMER that returns no actions. */
void unit_machine_step(struct unit_machine *a, mono_ms now, const struct unit_event *in,
                       struct unit_actions *out);
mono_ms unit_machine_next_timer_at(const struct unit_machine *a,
                                   mono_ms now); /* when UNIT_EVENT_TIMER is needed */

static inline bool
unit_machine_is_gate_open(const struct unit_machine *a) /* true while UNIT_EVENT_SEALED may come */
{
    return a->phase == UNIT_PHASE_HOLDING && a->group.may_have_running_units;
}

/* Returns true if an event of this type has to carry the current state of package installations.
 * Each fitness decision and each start follows such an event. A stop needs none, because it must
 * not wait for a disk. */
static inline bool unit_machine_needs_package_state(const struct unit_machine *a,
                                                    enum unit_event_type type)
{
    return (type == UNIT_EVENT_POLLED || type == UNIT_EVENT_ACTED) &&
           a->phase != UNIT_PHASE_STOPPING && !a->settings.is_dry_run;
}

static inline bool unit_machine_found_all_units(const struct unit_machine *a)
{
    return a->discovery.searched_version == 1 + a->group.version;
}

/* How raftctl derives a standby's fitness from the unit manager's last report. */
enum { UNIT_FIRST_REPORT_MS = 4000 }; /* for the first report */
struct host_fitness unit_report_fitness(const struct unit_report *last, mono_ms now);

#endif
