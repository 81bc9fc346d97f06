/* look.h - one look at a node, for the files of this directory only. Each of them adds one family of
 * problems. */
#ifndef RAFTD_CORE_SURVEY_LOOK_H
#define RAFTD_CORE_SURVEY_LOOK_H

#include "core/survey/survey.h"

struct look {
    const struct node *node;
    const struct survey_input *in;
    raft_id self;
    struct node_public public;
    const struct node_health *members;
    const struct lock_survey *locks;
    bool
        follows_election; /* since the last whole look, a leader was replaced without a hand-over */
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

enum { OUTAGE_PROOF_MS = APPLICATION_LASTS_MS, OUTAGE_START_MS = 600000 };

struct outage_facts {   /* of a service that is not up */
    uint64_t down_ms;   /* it is known to have been down for so long */
    uint64_t failed_ms; /* the age of its last failure; UINT64_MAX: there was none */
    bool is_failing;    /* no planned step and no first start explains why it is not up now */
    bool is_stopped;    /* on all hosts. That ends the time of a failure */
};

/* Notes that the subject of the draft is not up, and sets the draft's times. False: the service has
 * not failed since it was last up, so it is only starting, moving or stopped. */
bool outage_note(const struct look *l, struct outage_facts facts, struct problem_draft *draft);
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

#endif
