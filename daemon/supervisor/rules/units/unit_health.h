/* unit_health.h - whether a unit of the holder works, and when the holder gives up on it (U9).
 *
 * Pure. Threads: one. Ownership: plain data, which begins as zeros. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_UNIT_HEALTH_H
#define RAFTD_SUPERVISOR_RULES_UNITS_UNIT_HEALTH_H

#include "base/mono.h"
#include "supervisor/rules/units/unit.h"

enum { UNIT_WHY_SIZE = 640 };

enum unit_health_state {
    UNIT_HEALTH_UNSEEN,
    UNIT_HEALTH_RUNS,
    UNIT_HEALTH_STARTS,
    UNIT_HEALTH_STOPS,
    UNIT_HEALTH_WAITS, /* for an automatic restart */
    UNIT_HEALTH_EMPTY, /* the unit is active, but its processes have ended */
    UNIT_HEALTH_FROZEN,
    UNIT_HEALTH_DOWN,
};

struct unit_health {
    enum unit_health_state state;
    mono_ms state_since; /* when this state or invocation began */
    char invocation_id[sizeof((struct unit *)NULL)->invocation_id];
    char restarts[sizeof((struct unit *)NULL)->restarts];
    char result[40]; /* the result of the last end, such as " (exit-code)"; "" unless it was bad */
    struct cause last_exit_cause;         /* that end, for raftd */
    bool has_worked, was_last_run_stable; /* it has worked in this claim; its last run has lasted */
    bool must_prove_stable;               /* its next run has to last */
    mono_ms first_exit_at;                /* the unit's first end since it has worked; or 0 */
    uint32_t crashes;                     /* crashes with only short runs between them */
    mono_ms first_crash_at;               /* time of the first of those crashes */
};

struct unit_health_rules {
    uint64_t start_timeout_ms; /* 0 if a start has no limit */
    uint64_t stop_timeout_ms;
    mono_ms last_polled_at; /* systemd's report is at least this recent */
    bool is_on_demand;      /* a socket or the like starts it when it is needed */
    bool is_optional;       /* the unit need not start, but must not end */
};

enum unit_health_level {
    UNIT_HEALTH_WORKS,
    UNIT_HEALTH_AILS,
    UNIT_HEALTH_WAS_STOPPED,
    UNIT_HEALTH_HAS_FAILED
};

struct unit_health_status {
    enum unit_health_level level;
    bool is_restarting; /* the unit restarts, so its check needs a new start period */
    char why[UNIT_WHY_SIZE];
    struct cause cause; /* has no code while the unit only starts or stops */
};

/* Begins to track the health of a unit, which may already be running. Its earlier restarts do not
 * count. */
void unit_health_begin(struct unit_health *l, const struct unit *u);
/* Updates a unit's history, and stores in `out` whether the unit works, is degraded, was stopped or
 * has failed. Call it at least once a second, and after each report from systemd. */
void unit_health_evaluate(struct unit_health *l, const struct unit *u,
                          const struct unit_health_rules *rules, mono_ms now,
                          struct unit_health_status *out);

#endif
