/* removal.h - the decisions of `remove-server`, `replace-server` and `demote`: facts in, the next
 * act out.
 *
 * The caller carries out the act, updates the facts by what it has learnt, and asks again. Facts
 * stay as they are if an act fails. Only `was_begun` outlasts a command: a repeat begins from the facts.
 * docs/design/maintenance.md has the rules R1 to R11.
 *
 * Pure: the time is a fact. Threads: any. Ownership: plain data. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_RULES_REMOVAL_H
#define RAFTD_RAFTCTL_MAINTAIN_RULES_REMOVAL_H

#include "client/cluster_view.h"
#include "raftctl/maintain/rules/obstacle.h"

enum removal_phase {
    REMOVAL_BEGINNING,
    REMOVAL_ADDING,     /* the newcomer */
    REMOVAL_WELCOMING,  /* its contestants enter their queues */
    REMOVAL_PROTECTING, /* the applications of a leader need another voter */
    REMOVAL_CHECKING,   /* for a maintenance */
    REMOVAL_SURVEYING,  /* the locks of the member */
    REMOVAL_TRYING,     /* whether the other voters can write, before a lock moves */
    REMOVAL_MOVING,     /* the locks */
    REMOVAL_STAYING,    /* they cannot be moved */
    REMOVAL_RECHECKING, /* a maintenance may have begun meanwhile */
    REMOVAL_SPARING,    /* a trial before a leader hands over */
    REMOVAL_ORDERING,
    REMOVAL_PHASES,
};

enum removal_act {
    REMOVAL_GO_ON,       /* only between two phases, and never returned */
    REMOVAL_LOOK,        /* at the cluster */
    REMOVAL_CATCH_UP,    /* a linearizable read, and a look */
    REMOVAL_LIST,        /* the locks */
    REMOVAL_ADD,         /* the newcomer, and wait until it has the role of the member */
    REMOVAL_SURVEY,      /* check whether each lock could move */
    REMOVAL_PROBE,       /* write the lease or the mark of the drain, and look */
    REMOVAL_MOVE,        /* look, drain the member, and ask its holders to step down */
    REMOVAL_UNDRAIN,     /* remove that lease */
    REMOVAL_ORDER,       /* the change itself, from the leader */
    REMOVAL_CLEAR_LINES, /* of the contestants that the removed member has left there */
    /* The ends */
    REMOVAL_REFUSE_NEWCOMER,
    REMOVAL_REFUSE_ABSENT,
    REMOVAL_REFUSE_STUCK,
    REMOVAL_REFUSE_UNMOVED,
    REMOVAL_REFUSE_OUTAGE,
    REMOVAL_FAIL, /* with the error of the last act */
    REMOVAL_FINISH,
    REMOVAL_ACTS,
};

enum removal_notice { /* what the user is told before an act, in this order */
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

enum removal_outcome {
    REMOVAL_SUCCEEDED,
    REMOVAL_UNHEARD, /* the next attempt may succeed */
    REMOVAL_REFUSED,
    REMOVAL_LAPSED, /* the drain has ended, so the member may have taken locks again */
};

enum removal_moves { REMOVAL_NONE_AWAITED, REMOVAL_ONE_AWAITED, REMOVAL_ONE_STOPPING };

struct removal_facts {
    uint64_t now;                    /* ms */
    enum removal_outcome outcome;    /* of the last act */
    const struct cluster_view *view; /* the last one */

    bool has_leases;                        /* the level of the cluster allows them */
    bool takes_part;                        /* the member holds a lock, or waits for one */
    bool holds_units;                       /* it holds a lock with units */
    bool awaits_units;                      /* it waits for such a lock */
    bool is_stuck;                          /* one of its holders cannot stop */
    bool ends_service, takes_last_standby;  /* of a lock, if it went now */
    bool strands_application, strands_lock; /* a running service would have nowhere to run */
    bool lacks_report;                      /* of a leader, about its applications */
    enum removal_moves moves;
};

struct removal {               /* set those before the blank line, and zero the others */
    enum planned_step step;    /* PLANNED_REMOVE or PLANNED_DEMOTE */
    uint32_t member, newcomer; /* 0: it has none */
    bool force, stops_services;
    bool is_identified; /* the user has named the newcomer with a single word */
    bool was_begun;     /* an earlier run has stored that it replaces the member by this newcomer */
    bool is_replaced;   /* by a node that the caller adds afterwards */
    uint64_t timeout_ms, stop_ms, notice_ms; /* for a request, a holder, and a new contestant */

    enum removal_phase phase;
    enum removal_act last; /* in this phase */
    uint64_t since;        /* the phase has begun */
    uint64_t trial;        /* only voters with the entry at this index count; 0: none yet */
    bool has_probed;       /* since its last wait for locks */
    bool is_drained;       /* the member, by the last move */
    uint32_t lapses;
    uint32_t noticed; /* a bit for each notice so far */
    bool waits;       /* the act polls, so the caller pauses first */
};

/* The caller tells the notices that are new in `noticed`, and then carries out the act. */
enum removal_act removal_next(struct removal *m, const struct removal_facts *f);

/* Would the command refuse the newcomer, because its address looks like a mistake? */
bool removal_mistakes_newcomer(const struct removal *m, const struct cluster_view *v);
/* Returns true if a replacement ends with the newcomer as a voter, and not as a learner. */
bool removal_newcomer_votes(const struct removal *m, const struct cluster_view *v);
/* Returns true if the command has to refuse because a running service would stop. */
bool removal_causes_outage(const struct removal *m, const struct removal_facts *f);
/* Can raftd ask the holders of the member to step down? */
bool removal_can_ask(const struct removal *m, const struct cluster_view *v);
/* Is the order valid only while the drain of the moves lasts? */
bool removal_needs_drain(const struct removal *m);
/* The notices about the voters that would be left, as bits. */
uint32_t removal_outlook(const struct removal *m, const struct cluster_view *v);

#endif
