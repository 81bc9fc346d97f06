/* departure.h - decides how to move one lock off a departing member.
 *
 * departure_next() turns facts into a request or a state. After a request, the caller adds the
 * reply to the facts and calls again. After a state, it begins with new facts.
 * docs/design/maintenance.md has the rules.
 *
 * Pure: the time is a fact. Threads: any. Ownership: plain data. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_RULES_DEPARTURE_H
#define RAFTD_RAFTCTL_MAINTAIN_RULES_DEPARTURE_H

#include "raftctl/maintain/rules/obstacle.h"

enum { DEPARTURE_PROOF_MS = 5000 }; /* the default for `proof_ms` */
enum { DEPARTURE_SUCCESSORS_MAX = 32 };

enum departure_state {
    DEPARTURE_LEFT,
    DEPARTURE_MOVED,
    DEPARTURE_STAYS,   /* the lock's client cannot be asked to move, and the work will end it */
    DEPARTURE_FOLLOWS, /* the lock stays until the member has handed over the leadership */
    DEPARTURE_LOST,
    DEPARTURE_FAILS,       /* the service has failed on each standby */
    DEPARTURE_LAST_RESORT, /* the check fails on the successor, which keeps the lock */
    DEPARTURE_HELD,
    DEPARTURE_ALONE, /* like STAYS, but no other member has a candidate */
    DEPARTURE_STUCK,
    DEPARTURE_LEAVING,
    DEPARTURE_WAITING,
    DEPARTURE_STOPPING,
    DEPARTURE_STARTING,
    DEPARTURE_PROVING,
    DEPARTURE_UNPROVEN, /* like STARTING or PROVING, but this command has not moved the lock */
    DEPARTURE_JOB,
    DEPARTURE_STATES,

    DEPARTURE_ASK,     /* ask raftd to move the lock; only a check until the member is drained */
    DEPARTURE_INSIST,  /* like ASK, but even without a standby */
    DEPARTURE_INQUIRE, /* ask raftd how the last holder ended */
};

enum departure_reply {
    DEPARTURE_UNASKED,
    DEPARTURE_AGREED, /* to INQUIRE: a successor has ended by itself, without an error */
    DEPARTURE_NO_STANDBY,
    DEPARTURE_HAS_LEFT,
    DEPARTURE_IS_FIRST, /* to INQUIRE: no earlier holder is known */
    DEPARTURE_IS_JOB,
    DEPARTURE_IS_FOREIGN, /* the holder is a client that cannot be asked to move */
    DEPARTURE_TRY_AGAIN,  /* a temporary error; the next attempt may succeed */
    DEPARTURE_REFUSED,
};

struct departure_facts {
    enum planned_step step;
    bool force;
    bool keeps_services; /* a holder without a standby is not stopped, even with `force` */
    bool stops_services; /* a maintenance stops a holder without a standby, even without `force` */
    uint64_t now;        /* ms, never 0 */
    uint64_t proof_ms;   /* how long the next instance has to run before a maintenance */
    bool is_drained;     /* the departing member is drained */
    bool has_noticed;    /* its candidates have had the time to notice the drain */
    bool can_ask;        /* its holders can be asked to step down */

    uint64_t fence;    /* 0: the lock is free */
    uint32_t holder;   /* the holder's member; 0: not known */
    bool holds, waits; /* the departing member holds the lock, or waits for it */
    bool has_standby;  /* on another member */
    bool is_young;     /* the holder acquired the lock less than `proof_ms` ago */
    bool is_service, is_paused, is_stopping, is_starting, is_stuck;
    bool is_failing;       /* the holder has had its turn, and will not stop starting by itself */
    bool follows_leader;   /* the lock moves to each new leader */
    bool leads;            /* the departing member is the leader */
    bool leader_stands_by; /* the leader has a standby for this lock */

    enum departure_reply reply, reply_to_force, ending; /* to ASK, INSIST and INQUIRE */
};

struct departure { /* all zeros at first */
    bool was_held, had_standby;
    bool lacks_standby;  /* according to the last reply about the holder */
    bool was_skipped;    /* the member's waiting candidates have been skipped */
    bool is_job;         /* the lock is a job's, so no successor has to keep running */
    uint64_t fence;      /* fencing token of the last successor */
    uint64_t runs_since; /* 0 if the successor does not run yet */
    bool is_second_try;  /* the successor's member was already in `tried` */
    uint32_t tried[DEPARTURE_SUCCESSORS_MAX], tried_count;
};

enum departure_state departure_next(struct departure *d, const struct departure_facts *f);
/* Returns true if the lock cannot move only for lack of a standby, and the operator accepts
 * that. */
bool departure_accepts_stop(const struct departure *d, enum departure_state state,
                            const struct departure_facts *f);
/* Returns true if the service under the lock would have nowhere to run without the departing
 * member. `state` is the last result of departure_next(), or DEPARTURE_LEFT if it has not been
 * called. */
bool departure_strands_service(const struct departure *d, enum departure_state state,
                               const struct departure_facts *f);

#endif
