/* departure.h - takes one lock from a member that goes: facts in, a request or a state out.
 *
 * After a request, the caller adds the reply to the facts and asks again. After a state, it begins
 * with new facts. docs/design/maintenance.md has the rules.
 *
 * Pure: the time is a fact. Threads: any. Ownership: plain data. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_RULES_DEPARTURE_H
#define RAFTD_RAFTCTL_MAINTAIN_RULES_DEPARTURE_H

#include "raftctl/maintain/rules/obstacle.h"

enum { DEPARTURE_PROOF_MS = 5000 }; /* the usual `proof_ms` */
enum { DEPARTURE_SUCCESSORS_MAX = 32 };

enum departure_state {
    DEPARTURE_LEFT,
    DEPARTURE_MOVED,
    DEPARTURE_STAYS,   /* its client cannot be asked to move, and the work will end it */
    DEPARTURE_FOLLOWS, /* it stays until the member has handed over the leadership */
    DEPARTURE_LOST,
    DEPARTURE_FAILS,       /* on each standby */
    DEPARTURE_LAST_RESORT, /* the check fails on the successor, which keeps the lock */
    DEPARTURE_HELD,
    DEPARTURE_ALONE, /* as STAYS, but no other member has a contestant */
    DEPARTURE_STUCK,
    DEPARTURE_LEAVING,
    DEPARTURE_WAITING,
    DEPARTURE_STOPPING,
    DEPARTURE_STARTING,
    DEPARTURE_PROVING,
    DEPARTURE_UNPROVEN, /* as those two, but this command has not moved the lock */
    DEPARTURE_JOB,
    DEPARTURE_STATES,

    DEPARTURE_ASK,     /* raftd to move the lock. Until the member is drained, that only checks */
    DEPARTURE_INSIST,  /* the same, even without a standby */
    DEPARTURE_INQUIRE, /* how the last holder has ended */
};

enum departure_reply {
    DEPARTURE_UNASKED,
    DEPARTURE_AGREED, /* to INQUIRE: a successor has ended by itself, without an error */
    DEPARTURE_NO_STANDBY,
    DEPARTURE_HAS_LEFT,
    DEPARTURE_IS_FIRST, /* to INQUIRE: no earlier holder is known */
    DEPARTURE_IS_JOB,
    DEPARTURE_IS_FOREIGN, /* the holder cannot be asked */
    DEPARTURE_UNHEARD,    /* the next attempt may succeed */
    DEPARTURE_REFUSED,
};

struct departure_facts {
    enum planned_step step;
    bool force;
    bool keeps_services; /* a holder without a standby is not stopped, even with `force` */
    bool stops_services; /* a maintenance stops such a holder, even without `force` */
    uint64_t now;        /* ms, never 0 */
    uint64_t proof_ms;   /* for so long, the next copy has to run before a maintenance */
    bool is_drained;     /* the member */
    bool has_noticed;    /* its contestants have had the time to learn that */
    bool can_ask;        /* its holders */

    uint64_t fence;    /* 0: the lock is free */
    uint32_t holder;   /* its member; 0: not known */
    bool holds, waits; /* the member that goes */
    bool has_standby;  /* on another member */
    bool is_young;     /* the holder has come within `proof_ms` */
    bool is_service, is_paused, is_stopping, is_starting, is_stuck;
    bool is_failing;       /* the holder has had its turn, and will not stop starting by itself */
    bool follows_leader;   /* the lock moves to each new leader */
    bool leads;            /* the member that goes is the leader */
    bool leader_stands_by; /* the leader has a standby for this lock */

    enum departure_reply reply, reply_to_force, ending; /* to ASK, INSIST and INQUIRE */
};

struct departure { /* all zeros at first */
    bool was_held, had_standby;
    bool lacks_standby;  /* by the last reply about the holder */
    bool was_passed;     /* the waiting contestants of the member */
    bool is_job;         /* so no successor has to last */
    uint64_t fence;      /* of the last successor */
    uint64_t runs_since; /* 0: it does not run yet */
    bool is_second_try;  /* its member is among `tried` */
    uint32_t tried[DEPARTURE_SUCCESSORS_MAX], tried_count;
};

enum departure_state departure_next(struct departure *d, const struct departure_facts *f);
/* Returns true if the lock cannot move only for lack of a standby, and the operator accepts that. */
bool departure_accepts_stop(const struct departure *d, enum departure_state state,
                            const struct departure_facts *f);
/* Returns true if the work under the lock would have nowhere to run without the member. `state` is
 * the last one that departure_next() has returned, or DEPARTURE_LEFT if it has not been called. */
bool departure_strands(const struct departure *d, enum departure_state state,
                       const struct departure_facts *f);

#endif
