/* life.h - whether a unit of the holder works, and when the holder gives up on it (U9).
 *
 * Pure. Threads: one. Ownership: plain data, which begins as zeros. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_LIFE_H
#define RAFTD_SUPERVISOR_RULES_UNITS_LIFE_H

#include "base/mono.h"
#include "supervisor/rules/units/unit.h"

enum { UNIT_WHY_SIZE = 640 };

enum life_state {
    LIFE_UNSEEN,
    LIFE_RUNS,
    LIFE_STARTS,
    LIFE_STOPS,
    LIFE_WAITS, /* for an automatic restart */
    LIFE_EMPTY, /* it is active, and its processes have ended */
    LIFE_FROZEN,
    LIFE_DOWN,
};

struct life {
    enum life_state state;
    mono_ms since; /* in this state, and with this invocation */
    char invocation[sizeof((struct unit *)NULL)->invocation];
    char restarts[sizeof((struct unit *)NULL)->restarts];
    char result[40];  /* of its last end, such as " (exit-code)"; "": it is not known to be bad */
    struct cause end; /* that end, for raftd */
    bool has_worked, has_lasted; /* in this claim; in its last run */
    bool is_suspect;             /* its next run has to last */
    mono_ms ended_at;            /* its first end since it has worked; 0: there was none */
    uint32_t crashes;            /* with only short runs between them, */
    mono_ms crashed_at;          /* and the first of them */
};

struct life_rules {
    uint64_t start_ms; /* 0: a start has no limit */
    uint64_t stop_ms;
    mono_ms seen_at;   /* systemd's report is not older */
    bool is_on_demand; /* a socket or the like starts it when it is needed */
    bool is_optional;  /* it need not start, but must not end */
};

enum life_news { LIFE_WORKS, LIFE_AILS, LIFE_WAS_STOPPED, LIFE_HAS_FAILED };

struct life_verdict {
    enum life_news news;
    bool restarts; /* so its check needs a new start period */
    char why[UNIT_WHY_SIZE];
    struct cause cause; /* it has no code while the unit only starts or stops */
};

/* For a unit that may run already. Its earlier restarts do not count. */
void life_begin(struct life *l, const struct unit *u);
/* At least once a second, and after each report. */
void life_judge(struct life *l, const struct unit *u, const struct life_rules *rules, mono_ms now,
                struct life_verdict *out);

#endif
