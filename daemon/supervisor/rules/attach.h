/* attach.h - when the script of --attach is called, and what its answers mean. The rules A1 to A12
 * are in docs/design/supervisor.md.
 *
 * One call runs at a time. Pure: all times are arguments. Threads: one. Ownership: plain data. */
#ifndef RAFTD_SUPERVISOR_RULES_ATTACH_H
#define RAFTD_SUPERVISOR_RULES_ATTACH_H

#include "supervisor/rules/retry.h"

struct attach_rules {
    uint64_t interval_ms, timeout_ms;
};
extern const struct attach_rules attach_rules_default;

enum attach_script_call { ATTACH_NO_CALL, ATTACH_WHERE, ATTACH_MOVE };
enum attach_answer { ATTACH_NO_ANSWER, ATTACH_HERE, ATTACH_ELSEWHERE };

enum attach_status {
    ATTACH_UNKNOWN, /* this status and the next two apply to a standby */
    ATTACH_FIT,
    ATTACH_UNFIT,
    ATTACH_ARRIVED,
    ATTACH_AWAY,
    ATTACH_FAILED,
};

struct attach_facts {    /* from the supervisor */
    mono_ms claim_until; /* a `move_backoff` may start before this time; 0 if there is no claim */
    bool is_paused;
    bool is_served_elsewhere;       /* the holder is on another member, and no longer starting */
    uint64_t consultation_number;   /* incremented when a planned move needs a fresh answer */
    uint64_t earlier_timeout_count; /* consecutive earlier holders whose attach has timed out */
};

struct attach { /* read-only for callers; attach_set_rules() changes `rules` */
    struct attach_rules rules;
    struct attach_facts facts;
    bool holds_lock;
    bool is_routed_here; /* the provider's last answer, possibly from the cache file */
    bool has_where_call_ended,
        is_where_answered; /* a `where` call has ended; the last such call was answered */
    bool is_move_next;
    enum attach_script_call running_call; /* the running call */
    struct retry call_schedule, move_backoff;
    uint64_t answered_consultation; /* `consultation_number` when the last `where` ended */
    mono_ms rate_limit_full_until; /* the rate limit for consultations is used up until this time */
    /* since when a holder has waited for the address; restarts when a pause ends */
    mono_ms address_away_since;
};

void attach_init(struct attach *a, const struct attach_rules *rules, bool is_here);
void attach_set_rules(struct attach *a, const struct attach_rules *rules, mono_ms now);

/* Record that this host has become the holder, or has stopped being the holder. In both cases the
 * caller has to kill the running call and discard its result. */
void attach_on_lock_acquired(struct attach *a, mono_ms now);
void attach_on_lock_released(struct attach *a, mono_ms now);

/* Returns the call of the script that has to start now, or ATTACH_NO_CALL. The caller kills the
 * script after attach_call_timeout_ms(), and reports the result with attach_record_answer(). */
enum attach_script_call attach_pick_next_call(struct attach *a, const struct attach_facts *facts,
                                              mono_ms now);
uint64_t attach_timeout_ms(const struct attach *a); /* the current timeout, with back-off */
uint64_t attach_call_timeout_ms(const struct attach *a);
/* ignores the answer to a `move_backoff` */
void attach_record_answer(struct attach *a, enum attach_answer answer, mono_ms now);

/* Return the attach status, and the time at which the next step is due. Call both after
 * attach_pick_next_call(). */
enum attach_status attach_evaluate(const struct attach *a, mono_ms now);
mono_ms attach_next_step_at(const struct attach *a);

#endif
