/* application_table.h - the application table: what each member has reported about each
 * application, and the resulting state for the views. placement.h decides from this table.
 *
 * Pure: all times are ages. Threads: any. Ownership: plain data. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_APPLICATION_TABLE_H
#define RAFTD_CORE_NODE_LEADERSHIP_APPLICATION_TABLE_H

#include "core/node/types.h"

enum { TABLE_APPLICATIONS_MAX = 64 }; /* the expected applications and the leader's always fit */

struct table_member {
    raft_id id;
    bool is_voter;
    bool is_disk_full;    /* its disk is full */
    bool drops_out_often; /* node_voter_is_flapping(), so its priority does not count */
    struct peer_host host_report;
    /* set by table_build_columns(); if false, its instance statuses are empty and meaningless */
    bool has_instance_list;
    /* Only during table_build_columns(): */
    const struct blob *instance_list; /* its instance list; NULL if it has reported none */
    mono_ms instance_list_age_ms;
};

struct table_column {
    struct application_key key;
    enum application_rank privilege_rank;
    bool is_listed_in_config;
    bool is_on_one_voter;   /* at most one voter has the application, or has recently lost it */
    bool is_ad_hoc_program; /* `is_on_one_voter` and unnamed, or a timed job */
    bool
        is_lone_unlisted_name; /* `is_on_one_voter`, with an unlisted name from an unprivileged user */
    bool is_sidecar;           /* on some member, its last run has ended without giving a reason */
    bool has_run;              /* on any member, as far as the members remember */
    enum application_state state; /* NONE if no view shows it; UNKNOWN if there is no leader */
    bool is_down;                 /* the application is down, so the cluster is degraded */
    uint32_t
        probation_left_ms; /* after a failure, how much longer the leader's instance has to last */
    struct instance_status
        by_member[RAFT_MEMBERS_MAX + 1]; /* status by member, then an empty one */
};

struct application_table {
    /* The caller sets these: */
    struct table_member members[RAFT_MEMBERS_MAX];
    uint32_t members_count;
    uint32_t leader_index;         /* index in `members`; `members_count` if there is no leader */
    uint32_t handover_target_mask; /* one bit for each possible target of a running handover */
    bool are_programs_stopping;    /* the programs are stopping for that handover */
    /* Why the previous leader handed over to this one. It is HANDOVER_REASON_NONE after an
     * election, after a request, and on a member that has missed the handover. */
    enum handover_reason move_reason;

    enum application_state overall_state; /* the state of all applications together */
    uint32_t columns_count;
    struct table_column columns[TABLE_APPLICATIONS_MAX];
};

#define TABLE_EACH(a, t)                                                                           \
    for (typeof (&*(t)->columns)(a) = (t)->columns; (a) < (t)->columns + (t)->columns_count; (a)++)

/* Returns the index in the table of the member with this id, or `members_count` if there is
 * none. */
static inline uint32_t table_member_index(const struct application_table *t, raft_id id)
{
    uint32_t at = 0;

    while (at < t->members_count && t->members[at].id != id) {
        at++;
    }
    return at;
}

/* Returns the status of application `a` on the member with this id. It is empty if there is no such
 * member. */
static inline const struct instance_status *
table_instance_status(const struct application_table *t, const struct table_column *a, raft_id id)
{
    return &a->by_member[table_member_index(t, id)];
}

/* Returns true if raftd made the last leadership move by itself, and not because of an operator's
 * command. */
static inline bool table_move_was_automatic(const struct application_table *t)
{
    return t->move_reason != HANDOVER_REASON_NONE && t->move_reason != HANDOVER_REASON_DRAINED &&
           t->move_reason != HANDOVER_REASON_MAINTAIN;
}

/* Returns why the member at this index cannot take over application `a`, or VOTER_NONE; see
 * takeover_obstacle(). `ability` is the member's ability to write. If `a` is NULL, only the member
 * itself is examined. */
enum voter_verdict table_takeover_obstacle(const struct application_table *t,
                                           const struct table_column *a, uint32_t member,
                                           enum raft_write_ability ability);

/* Builds one column per application from the members' instance lists, and sets the state of each
 * application if there is a leader. */
void table_build_columns(struct application_table *t, const struct application_list *expected);

#endif
