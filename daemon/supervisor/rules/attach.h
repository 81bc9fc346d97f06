/* attach.h - when the script of --attach is called, and what its answers mean. The rules A1 to A12 are
 * in docs/design/supervisor.md.
 *
 * One call runs at a time. Pure: all times are arguments. Threads: one. Ownership: plain data. */
#ifndef RAFTD_SUPERVISOR_RULES_ATTACH_H
#define RAFTD_SUPERVISOR_RULES_ATTACH_H

#include "supervisor/rules/retry.h"

struct attach_rules {
    uint64_t interval_ms, timeout_ms;
};
extern const struct attach_rules attach_rules_default;

enum attach_call { ATTACH_NO_CALL, ATTACH_WHERE, ATTACH_MOVE };
enum attach_answer { ATTACH_NO_ANSWER, ATTACH_HERE, ATTACH_ELSEWHERE };

enum attach_verdict {
    ATTACH_UNKNOWN, /* these three are of a standby */
    ATTACH_FIT,
    ATTACH_UNFIT,
    ATTACH_ARRIVED,
    ATTACH_AWAY,
    ATTACH_FAILED,
};

struct attach_facts {    /* from the supervisor */
    mono_ms claim_until; /* a `move` may start before this time; 0: there is no claim */
    bool is_paused;
    bool is_served_elsewhere; /* the holder is on another member, and no longer starting */
    uint64_t consultation;    /* it grows when a planned move needs a fresh answer */
    uint64_t timeouts;        /* the number of holders in a row that have failed before this one */
};

struct attach { /* read only, except for `rules` by attach_retune() */
    struct attach_rules rules;
    struct attach_facts facts;
    bool holds;
    bool is_here;             /* the last answer, which may be stored */
    bool has_asked, is_heard; /* a `where` has ended; the last one was answered */
    bool is_move_next;
    enum attach_call call; /* that runs */
    struct retry ask, move;
    uint64_t consulted; /* `consultation` when the last `where` ended */
    mono_ms budget_at;  /* the calls for consultations have used up their budget until then */
    mono_ms away_since; /* of a holder; the end of a pause counts as a new beginning */
};

void attach_init(struct attach *a, const struct attach_rules *rules, bool is_here);
void attach_retune(struct attach *a, const struct attach_rules *rules, mono_ms now);

/* The call that runs has to be killed at both, and its result is not taken. */
void attach_hold(struct attach *a, mono_ms now);
void attach_release(struct attach *a, mono_ms now);

/* The call that has to start now. It is killed after attach_call_ms(), and attach_take() follows. */
enum attach_call attach_step(struct attach *a, const struct attach_facts *facts, mono_ms now);
uint64_t attach_timeout_ms(const struct attach *a); /* as it applies now */
uint64_t attach_call_ms(const struct attach *a);
void attach_take(struct attach *a, enum attach_answer answer, mono_ms now); /* any, for a `move` */

/* These two follow attach_step(). */
enum attach_verdict attach_judge(const struct attach *a, mono_ms now);
mono_ms attach_due(const struct attach *a);

#endif
