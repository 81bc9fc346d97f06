/* unit_group.h - the unit group: the units that run only on the holder. These are the units that
 * the lock file names, and their *companions* (U10). The group also tracks their neighbors, whose
 * dependencies decide which units are companions.
 *
 * Pure. Threads: one. Ownership: plain data, which begins as zeros. Most of it is never touched. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_UNIT_GROUP_H
#define RAFTD_SUPERVISOR_RULES_UNITS_UNIT_GROUP_H

#include "supervisor/rules/units/unit_health.h"

enum { UNIT_GROUP_MAX = 256, UNIT_GROUP_NAMED_MAX = 16 };

struct unit_slot {
    /* the name as it was added, maybe an alias; "" if the slot is free */
    char name[UNIT_NAME_SIZE];
    bool has_properties;   /* `unit` is valid */
    bool needs_poll;       /* the next poll has to read the unit */
    bool is_in_poll;       /* the current poll reads the unit */
    bool is_action_target; /* the current action applies to the unit */

    /* Derived from the dependencies */
    bool is_guarded;
    bool is_failure_handler; /* it is guarded only because the end of a unit starts it */
    bool is_transient;       /* it exists only while it runs, so it can have no gate */
    bool belongs_to_service; /* it is a companion, or would be one if it could be guarded */
    bool is_order_known;     /* `systemd_after_mask` is known */
    uint32_t
        systemd_after_mask; /* of a named unit: bits for the named units that systemd orders before it */
    uint32_t gate_after_mask; /* bits for the named units that its gate orders before it */
    uint32_t start_position;  /* position in the start order: the index of a named unit (needs.h) */
    uint32_t prerequisite_mask; /* bits for the named units that its gate requires to be up */

    /* Used by the state machine */
    bool was_warned, was_gated, had_processes;
    bool has_process_change; /* its processes have come or gone since it was read */
    bool is_started;         /* it was started in this claim */
    bool may_have_started;   /* it was asked to start after the last poll */
    bool has_run;            /* it was started or seen running, and has not been seen down since */
    bool needs_start_retry;  /* its gate may have skipped a start, so that start is repeated */
    uint64_t prerequisite_runs_hash; /* needs_hash_invocation_ids() when `has_run` was last set */
    mono_ms stop_sent_at;            /* when it was asked to stop in this round; or 0 */
    bool
        has_failed_to_unmount; /* it is a mount, and systemctl has failed to stop it in this round */
    struct unit_health health;

    struct unit unit;
};

struct unit_group {
    struct unit_host host;
    uint32_t named_count, count; /* the first slots are the named ones, in the order of the file */
    uint64_t version;            /* grows when the set of gates changes */
    bool
        may_have_running_units; /* a unit may have started under a claim since all were proven down */
    bool is_full;               /* a unit has found no slot */
    bool is_before_lock_service; /* the gates order the named units before raftd-lock@ */
    uint8_t relations[UNIT_GROUP_MAX][UNIT_GROUP_MAX]; /* enum relation */
    struct unit_slot slots[UNIT_GROUP_MAX];
};

#define UNIT_GROUP_EACH(t, s)                                                                      \
    for (typeof (&(t)->slots[0])(s) = (t)->slots; (s) < (t)->slots + (t)->count; (s)++)

void unit_group_add_named(struct unit_group *t,
                          const char *name);                 /* adds the next unit of the file */
void unit_group_add(struct unit_group *t, const char *name); /* adds a possible companion */
/* Parses the output of `systemctl show` for the units with `is_in_poll`, in their order, and
 * recomputes which units are guarded. Returns the first unit that the output lacks, or NULL. */
const struct unit_slot *unit_group_parse_poll(struct unit_group *t, const char *text);
bool unit_group_is_all_inactive(const struct unit_group *t); /* no guarded unit is known to run */
bool unit_group_is_fully_polled(const struct unit_group *t); /* no unit that matters is unread */
/* Returns the sum of the guarded units' stop timeouts that exceed `usual_ms`, because the units stop
 * one after the other. The result is between `usual_ms` and UNIT_STOP_MS_MAX. */
uint64_t unit_group_stop_timeout_ms(const struct unit_group *t, uint64_t usual_ms);

static inline bool unit_group_is_configured(const struct unit_group *t, const struct unit_slot *s)
{
    return s < t->slots + t->named_count;
}

static inline unsigned unit_group_relation(const struct unit_group *t, const struct unit_slot *of,
                                           const struct unit_slot *to)
{
    return t->relations[of - t->slots][to - t->slots];
}

const struct unit_slot *unit_group_find(const struct unit_group *t,
                                        const char *name); /* NULL if it has no slot */
bool unit_slot_needs_gate(const struct unit_slot *s);
bool unit_group_has_gate(const struct unit_group *t,
                         const struct unit_slot *s); /* systemd has loaded the gate */
bool unit_group_is_triggered(const struct unit_group *t, const struct unit_slot *s,
                             const char *by_named_suffix);
/* These write a message to `why`, or return false if there is none. unit_group_find_refusal() says
 * why a named unit cannot run under the lock. unit_group_find_warning() says that a unit is not
 * guarded although it may belong to the service. */
bool unit_group_find_refusal(const struct unit_group *t, const struct unit_slot *s,
                             char why[UNIT_WHY_SIZE]);
bool unit_group_find_warning(const struct unit_group *t, const struct unit_slot *s,
                             char why[UNIT_WHY_SIZE]);

struct unit_group_overrides {
    bool needs_no_barrier;             /* barrier = none */
    char barriers[2 * UNIT_NAME_SIZE]; /* the user's own barriers, separated by blanks */
    bool is_unsupervised;              /* unsupervised = yes */
};

/* Returns true, with the reason, if a unit of the service could continue its work beside the next
 * holder, and the user has not accepted that. Call needs_compute_prerequisites() first. */
bool unit_group_is_unsafe(const struct unit_group *t, const struct unit_slot *s,
                          const struct unit_group_overrides *overrides, char why[UNIT_WHY_SIZE]);

#endif
