/* look.h - one look at a node, for the files of this directory only. Each of them adds one family of
 * problems. */
#ifndef RAFTD_CORE_SURVEY_LOOK_H
#define RAFTD_CORE_SURVEY_LOOK_H

#include "core/survey/survey.h"

struct look {
    struct survey *survey;
    const struct node *node;
    const struct survey_input *in;
    raft_id self;
    struct node_public public;
    const struct node_health *members;
    const struct lock_survey *locks;
    uint64_t leader_ms; /* the age of this leadership */
    bool is_first;      /* of the looks with a leader's report, and that leader is new */
    /* Since the last whole look: */
    bool follows_election; /* a leader was replaced without a hand-over, or was long missing */
    uint64_t blind_ms;     /* there may have been no leader for so long */
    struct problem_list *list;
    struct survey_result *out;
};

/* Returns NULL if there is no such member. */
static inline const struct node_member_health *look_member(const struct look *l, raft_id id)
{
    for (uint32_t i = 0; i < l->members->count; i++) {
        if (l->members->members[i].id == id) {
            return &l->members->members[i];
        }
    }
    return NULL;
}

static inline struct problem_draft look_draft_on(const struct look *l, enum problem_code code,
                                                 raft_id member)
{
    return (struct problem_draft){.code = code,
                                  .subject = problem_subject(node_member_name(l->node, member)),
                                  .member = member};
}

/* ---- outage.c: the times of a service, which are the same for applications and locks ---- */

enum {
    OUTAGE_PROOF_MS = APPLICATION_LASTS_MS,
    OUTAGE_ROW_MS = 3 * OUTAGE_PROOF_MS, /* failures within this time are in a row */
    OUTAGE_SETTLE_MS = 2000,     /* a copy without a check is up when it has run for so long */
    OUTAGE_NEW_LEADER_MS = 3000, /* each member has had a look at its report by then */
    OUTAGE_SLACK_MS =
        2 * SURVEY_LOOK_MS, /* a failure may come so long before the look that finds it */
    OUTAGE_START_MS = 600000,
    /* All copies may be gone for a moment, as after a restart of raftd, or if sidecars keep crashing.
     * So a service counts as stopped only after this time. */
    OUTAGE_RESTART_MS = 5000,
};

struct outage_facts {    /* of a service that is not up */
    uint64_t down_ms;    /* it is known to have been down for so long */
    uint64_t failed_ms;  /* the age of its last failure; UINT64_MAX: there was none */
    uint64_t checks_ms;  /* so much of the delay was probably over before that failure */
    bool is_failing;     /* no planned step and no first start explains why it is not up now */
    bool is_absent;      /* no copy runs, although one should. That may be a restart */
    bool is_starting;    /* a copy has not passed its check yet */
    bool is_stopped;     /* on all hosts. That ends the time of a failure */
    bool has_just_ended; /* a copy, within OUTAGE_RESTART_MS. No look needs to have seen it */
    uint64_t running_ms; /* of a copy that only has to last. That time is no outage */
};

enum outage {
    OUTAGE_EXCUSED, /* the service is only starting or moving */
    OUTAGE_STOPPED,
    OUTAGE_COUNTS, /* towards the critical problem */
};

/* Fills in what the look says of the leader. */
void outage_begin_look(struct look *l);
/* Returns for how long this member had lacked a usable leader, if it did so at the last look. */
uint64_t outage_unled_ms(const struct look *l);
/* Notes that the subject of the draft has given no sign of life under this leader. That is a *doubt*
 * if there may have been no leader for some time before, or if a sign is overdue. `overdue_ms` is
 * the age of the last sign then, and else 0. */
void outage_note_doubt(const struct look *l, const struct problem_draft *draft,
                       uint64_t overdue_ms);
/* Returns the age of that doubt, also in the look that ends it; 0: there is none. */
uint64_t outage_doubt_ms(const struct look *l, const struct problem_draft *draft);
/* Notes that the subject of the draft is not up, and sets the draft's times. */
enum outage outage_note(const struct look *l, struct outage_facts facts,
                        struct problem_draft *draft);
/* Notes that the subject of the draft is up. */
void outage_note_up(const struct look *l, const struct problem_draft *draft);
/* Has the service had no excuse at the last look? */
bool outage_is_open(const struct look *l, const struct problem_draft *draft);
/* Without a leader's report: adds the problem if the service was down when there was one. */
void outage_recall(const struct look *l, struct problem_draft draft);
/* Adds the warning that a service has no standby, if the service is listed or has had one. */
void outage_warn_of_standby(const struct look *l, const struct problem_draft *draft, bool needs_one,
                            const char *text);

void members_facts(const struct look *l, struct health_member *members, struct health_facts *out);
void members_find(const struct look *l);
void applications_find(const struct look *l);
void applications_put_names(const struct look *l, struct buf *out);
void locks_find(const struct look *l);
void locks_put_names(const struct look *l, struct buf *out);
void jobs_find(const struct look *l);
void quorum_find(const struct look *l);

/* These two fill in the context of the list, before any problem is added. */
void planned_begin_look(const struct look *l);
void quorum_loss_begin_look(const struct look *l);
/* Returns true if a lost quorum has returned so recently that the election is a part of its loss. */
bool quorum_loss_awaits_election(const struct look *l);
void quorum_loss_find(const struct look *l); /* after the problems of the services */

#endif
