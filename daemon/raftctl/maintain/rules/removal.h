/* removal.h - the state machine of `remove-server`, `replace-server` and `demote`, which turns
 * facts into the next action.
 *
 * The caller carries out the action, updates the facts with the result, and calls again. Facts stay
 * as they are if an action fails. Only `is_resumed` survives a command, so a repeated command
 * starts from the facts. docs/design/maintenance.md has the rules R1 to R11.
 *
 * Pure: the time is a fact. Threads: any. Ownership: plain data. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_RULES_REMOVAL_H
#define RAFTD_RAFTCTL_MAINTAIN_RULES_REMOVAL_H

#include "client/cluster_view.h"
#include "raftctl/maintain/rules/obstacle.h"

enum removal_phase {
    REMOVAL_BEGINNING,
    REMOVAL_ADDING,         /* adds the newcomer */
    REMOVAL_WELCOMING,      /* the newcomer's candidates enter their queues */
    REMOVAL_PROTECTING,     /* the applications of a leader need another voter */
    REMOVAL_CHECKING,       /* checks that no maintenance is in the way */
    REMOVAL_CHECKING_LOCKS, /* inspects the locks of the member */
    REMOVAL_TRYING,         /* tests whether the other voters can write, before a lock moves */
    REMOVAL_MOVING,         /* moves the locks */
    REMOVAL_STAYING,        /* the locks cannot be moved */
    REMOVAL_RECHECKING,     /* a maintenance may have begun meanwhile */
    REMOVAL_SPARING,        /* tests the quorum before a leader hands over */
    REMOVAL_CHANGING,
    REMOVAL_PHASES,
};

enum removal_action {
    REMOVAL_GO_ON,          /* only between two phases, and never returned */
    REMOVAL_POLL,           /* poll the cluster's status */
    REMOVAL_CATCH_UP,       /* a linearizable read, and then a poll */
    REMOVAL_LIST,           /* list the locks */
    REMOVAL_ADD,            /* add the newcomer, and wait until it has the role of the member */
    REMOVAL_CHECK_LOCKS,    /* check whether each lock could move */
    REMOVAL_PROBE,          /* write the lease or the flag of the drain, and poll */
    REMOVAL_MOVE,           /* poll, drain the member, and ask its holders to step down */
    REMOVAL_UNDRAIN,        /* remove the drain's lease */
    REMOVAL_REQUEST_CHANGE, /* request the membership change from the leader */
    REMOVAL_CLEAR_QUEUES,   /* take the removed member's candidates out of the lock queues */
    /* Actions that end the command */
    REMOVAL_REFUSE_NEWCOMER,
    REMOVAL_REFUSE_ABSENT,
    REMOVAL_REFUSE_STUCK,
    REMOVAL_REFUSE_UNMOVED,
    REMOVAL_REFUSE_OUTAGE,
    REMOVAL_FAIL, /* with the error of the last action */
    REMOVAL_FINISH,
    REMOVAL_ACTS,
};

enum removal_notice { /* messages for the user before an action, in this order */
                      REMOVAL_AWAITS_STANDBYS,
                      REMOVAL_LOSES_TOLERANCE,
                      REMOVAL_LACKS_LINK,
                      REMOVAL_UNLISTED,
                      REMOVAL_FORCES_STUCK,
                      REMOVAL_FORCES_UNMOVED,
                      REMOVAL_PLAN, /* what will happen to each lock */
                      REMOVAL_UNFINISHED,
                      REMOVAL_FORCES_ABSENT,
                      REMOVAL_NOTICES,
};

enum removal_action_outcome {
    REMOVAL_SUCCEEDED,
    REMOVAL_TRY_AGAIN, /* a temporary error; the next attempt may succeed */
    REMOVAL_REFUSED,
    REMOVAL_LAPSED, /* the drain has ended, so the member may have taken locks again */
};

enum removal_lock_moves { REMOVAL_NONE_AWAITED, REMOVAL_ONE_AWAITED, REMOVAL_ONE_STOPPING };

struct removal_facts {
    uint64_t now;                             /* ms */
    enum removal_action_outcome last_outcome; /* of the last action */
    const struct cluster_view *view;          /* the latest view */

    bool supports_leases;      /* the level of the cluster allows them */
    bool holds_or_awaits_lock; /* the member holds a lock, or waits for one */
    bool holds_unit_lock;      /* the member holds a lock with units */
    bool awaits_unit_lock;     /* the member waits for a lock with units */
    bool has_stuck_holder;     /* one of its holders cannot stop */
    bool removes_last_instance,
        takes_last_standby;                 /* the effect on some lock if the member left now */
    bool strands_application, strands_lock; /* a running service would have nowhere to run */
    bool lacks_leader_report;               /* no leader has reported its applications yet */
    enum removal_lock_moves pending_moves;
};

struct removal { /* set the fields before the blank line, and zero the others */
    enum planned_operation operation; /* PLANNED_REMOVE or PLANNED_DEMOTE */
    uint32_t member, newcomer;        /* `newcomer` is 0 if nothing replaces the member */
    bool force, may_stop_services;
    bool newcomer_is_one_arg; /* the user has named the newcomer with a single word */
    bool is_resumed; /* an earlier run has stored that it replaces the member by this newcomer */
    bool replacement_follows; /* the caller adds a replacement afterwards */
    /* limits for a request, a stopping holder, and a new candidate */
    uint64_t timeout_ms, holder_stop_limit_ms, candidate_wait_ms;

    enum removal_phase phase;
    enum removal_action last_action; /* the last action in this phase */
    uint64_t phase_began_at;         /* when the phase began */
    uint64_t probe_index;   /* only voters with the entry at this index count; 0: none yet */
    bool has_probed_quorum; /* since the last wait for locks */
    bool is_drained;        /* the last move has drained the member */
    uint32_t expired_drains;
    uint32_t notice_mask;     /* a bit for each notice so far */
    bool pause_before_action; /* the action polls, so the caller pauses first */
};

/* Returns the next action of the removal. The caller first prints the notices that are new in
 * `notice_mask`, and then carries out the action. */
enum removal_action removal_next_action(struct removal *m, const struct removal_facts *f);

/* Returns true if the command has to refuse the replacement node, because its address seems to be a
 * mistake: it is the old member itself, or a member that already has the role. */
bool removal_newcomer_is_mistake(const struct removal *m, const struct cluster_view *v);
/* Returns true if a replacement ends with the newcomer as a voter, and not as a learner. */
bool removal_newcomer_will_vote(const struct removal *m, const struct cluster_view *v);
/* Returns true if the command has to refuse because a running service would stop. */
bool removal_causes_outage(const struct removal *m, const struct removal_facts *f);
/* Returns true if raftd can ask the lock holders on the member to step down, because the member
 * answers. */
bool removal_can_reach_holders(const struct removal *m, const struct cluster_view *v);
/* Returns true if the membership change is valid only while the drain that moved the locks is still
 * in force. */
bool removal_depends_on_drain(const struct removal *m);
/* Returns the warnings about the failure tolerance of the remaining voters, as a bit for each enum
 * removal_notice. */
uint32_t removal_tolerance_notices(const struct removal *m, const struct cluster_view *v);

#endif
