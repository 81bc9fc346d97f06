/* scan_context.h - the context of one problem scan, for the files of this directory only. Each of
 * them adds one family of problems. */
#ifndef RAFTD_CORE_SCAN_SCAN_CONTEXT_H
#define RAFTD_CORE_SCAN_SCAN_CONTEXT_H

#include "core/scan/problem_scan.h"

struct scan_context {
    struct problem_scan *scan;
    const struct node *node;
    const struct scan_input *in;
    raft_id self;
    struct node_status node_status;
    const struct node_health *members;
    const struct lock_scan *locks;
    uint64_t leadership_age_ms; /* the age of this leadership */
    struct service_table *services;
    /* Since the records were last advanced: */
    bool is_first_poll;     /* the records were never advanced, and the leader is new */
    bool follows_election;  /* a leader was replaced without a handover, or was long missing */
    bool follows_handover;  /* a leader has handed over */
    uint64_t leaderless_ms; /* there may have been no leader for this long */
    struct problem_list *problems;
    struct scan_result *out;
};

/* Returns the health of the member with this id, or NULL if there is no such member. */
static inline const struct node_member_health *scan_member_health(const struct scan_context *l,
                                                                  raft_id id)
{
    for (uint32_t i = 0; i < l->members->count; i++) {
        if (l->members->members[i].id == id) {
            return &l->members->members[i];
        }
    }
    return NULL;
}

static inline struct problem_draft scan_draft_for_member(const struct scan_context *l,
                                                         enum problem_code code, raft_id member)
{
    return (struct problem_draft){.code = code,
                                  .subject =
                                      problem_subject_of_name(node_member_name(l->node, member)),
                                  .member = member,
                                  .has_duplicate_name = node_name_is_ambiguous(l->node, member)};
}

static inline service_time scan_now(const struct scan_context *l)
{
    return (service_time)l->in->now;
}

/* ---- services.c: what applications and locks have in common ---- */

enum { OUTAGE_NEW_LEADER_MS = 3000 }; /* each member has seen the report of a new leader by then */

/* These two functions begin and end a scan of the services. The first fills in what has happened to
 * the leadership since the last scan. */
void services_begin_scan(struct scan_context *l);
void services_end_scan(const struct scan_context *l);
/* Returns true if a service that was seen in this poll is on its way up, and has not failed. */
bool services_any_starting(const struct scan_context *l);
/* Returns how long this member had lacked a usable leader at the last poll, or 0 if it had one. */
uint64_t outage_leaderless_ms(const struct scan_context *l);
/* Returns the record of a service, adding it if needed, and marks it as observed in this poll. */
struct service_record *services_get_for_poll(const struct scan_context *l, uint64_t key);
/* Returns `draft`, completed with the times and the cause of the service's outage or stop. */
struct problem_draft services_complete_draft(const struct scan_context *l,
                                             const struct service_record *r,
                                             struct problem_draft draft);
/* While there is no leader's report, adds the problem of a service that was down according to the
 * last report. */
void services_add_last_outage(const struct scan_context *l, uint64_t key,
                              struct problem_draft draft);
/* Adds the last failure of the service to the history of problems, unless a listed outage already
 * covers it. */
void services_record_failure(const struct scan_context *l, struct service_record *r,
                             const struct problem_draft *draft);
/* Adds the warning in `draft` if the service has failed on each standby, or if it has no standby
 * although `needs_one` is set. */
void services_check_standbys(const struct scan_context *l, const struct service_record *r,
                             struct problem_draft draft, bool needs_one);

void members_fill_health_facts(const struct scan_context *l, struct health_member *members,
                               struct health_facts *out);
void members_find_problems(const struct scan_context *l);
/* Advances the service record of an application by this poll, and returns the record. */
struct service_record *applications_update_record(const struct scan_context *l,
                                                  const struct application_table *t,
                                                  const struct table_column *a, uint64_t key);
void applications_find_problems(const struct scan_context *l);
void applications_put_names(const struct scan_context *l, struct buf *out);
void locks_find_problems(const struct scan_context *l);
void locks_put_names(const struct scan_context *l, struct buf *out);
void jobs_find_problems(const struct scan_context *l);
void quorum_find_problems(const struct scan_context *l);
/* Returns the advice for the absences of a member that keeps crashing, or NULL for any other. */
const char *quorum_crash_advice(const struct scan_context *l, raft_id id);
/* Sets the advice for each silent voter that a learner could replace, because the usual advice
 * would remove that voter. `members` has an element for each member, in the order of the poll. */
void quorum_advise_on_silence(const struct scan_context *l, struct health_member *members);

/* These two functions fill in the context of the problem list, for planned work and for a lost
 * quorum. Call them before any problem is added. */
void planned_begin_scan(const struct scan_context *l);
void quorum_loss_begin_scan(const struct scan_context *l);
/* Returns true if a lost quorum has returned so recently that the pending election still counts as
 * part of the loss. */
bool quorum_loss_awaits_election(const struct scan_context *l);
/* Tracks a lost quorum, and keeps no_quorum listed until the services have restarted. Call it after
 * the problems of the services were added. */
void quorum_loss_find_problem(const struct scan_context *l);

#endif
