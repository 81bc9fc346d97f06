/* health.h - the overall health of a cluster: a status word for programs, a line for people, and
 * the number of failures that the cluster tolerates.
 *
 * Pure: plain facts become problems (problem.h), and the list of all problems gives the status.
 * raftd evaluates what the leader reports to every member, so all members come to the same result.
 *
 * Threads: any. Ownership: facts are borrowed for the call, text is appended. */
#ifndef RAFTD_CORE_HEALTH_HEALTH_H
#define RAFTD_CORE_HEALTH_HEALTH_H

#include <stdint.h>

#include "core/health/problem.h"

#define HEALTH_UNKNOWN UINT64_MAX /* an unknown number */

enum health_status {
    HEALTH_HEALTHY, /* all members answer, disks and links work, at least one failure is tolerated */
    HEALTH_FRAGILE,    /* the same, but with one or two voters, so no failure is tolerated */
    HEALTH_DEGRADED,   /* the cluster works, but something is wrong */
    HEALTH_NO_LEADER,  /* a quorum answers, but no leader is known, or this node cannot use it */
    HEALTH_NO_QUORUM,  /* too few voters answer or can write, so no write is possible */
    HEALTH_NOT_MEMBER, /* this node is in no cluster: not yet, or no longer */
    HEALTH_STATUS_COUNT,
};

/* Returns the machine-readable word for a status, such as "healthy" or "no_quorum". */
const char *health_status_name(enum health_status status);

struct health_member {
    uint64_t id;
    const char *name;        /* "" or NULL if it has none */
    bool has_duplicate_name; /* another member has that name */
    bool is_responsive;      /* answers the leader, or this node if there is no leader */
    uint64_t silent_ms;
    const char *refusal;    /* why the last connection to it was refused, or NULL */
    bool is_in_maintenance; /* it is in maintenance */
    const char *disk_state; /* "ok", "low", "slow" or "stalled"; NULL if unknown */
    const char *lag_text;   /* why a lagging voter cannot write ("is far behind"), or NULL */
    const char *tls_fault;  /* why it could not reconnect after losing a link, or NULL */
    bool has_bad_files;     /* lost or damaged files explain the state of its disk */
    uint32_t missing_links; /* one bit for each member to which it has long had no link */
    /* What to do if it does not answer. Empty for the usual advice. */
    char silence_advice[PROBLEM_ADVICE_SIZE];
};

struct health_facts { /* each text may be NULL or "" */
    uint64_t self;    /* id of this node */
    const char *name;
    bool has_duplicate_name;    /* as in struct health_member */
    const char *state, *reason; /* as in `status` */
    const char *disk_reason;    /* the part of `reason` that is about the disk, or NULL */
    const char *two_clusters_text,
        *quota_full_text; /* sentences on these problems, which `reason` then omits */
    bool leader_known;
    bool is_behind;       /* this node cannot apply what its leader sends, and `reason` says so */
    bool is_cut_off;      /* it hears its leader but has no link to it, and `reason` says so */
    bool awaits_election; /* a lost quorum has just returned, so no leader is to be expected yet */
    bool is_leadership_moving; /* the leadership is about to move, and `reason` says why */
    uint64_t voters, quorum_size, reachable_voters;
    uint64_t unwritable_voters; /* number of reachable voters that cannot write */
    uint64_t low_disk_voters;   /* number of voters that can write only from their disk reserve */
    uint64_t
        tolerance_lost_to_links; /* tolerance lost to links that are missing or could not reconnect */
    const char *quorum_advice;   /* a sentence that replaces the standard advice, or NULL */
    const char *service_names;   /* names of the services that need a leader: "billing, mail" */
    uint32_t probation_left_ms; /* how much longer a failed service's new instance has to run */
    const char *disk_state;
    bool has_bad_files; /* as in struct health_member */
    uint64_t free_bytes, reserve_bytes;
    const struct health_member *members;
    uint32_t members_count;
};

struct health {
    enum health_status status;
    uint64_t tolerated_failures; /* number of voters that may fail */
    size_t headline_size;        /* length of the line before the sentences on problems */
    size_t handover_remark_size; /* length of the line's final remark on why the leadership moves */
    bool has_starting_service;   /* a service is still within its start time, and may yet fail */
    uint32_t probation_left_ms;  /* as in the facts, if health depends only on that instance */
};

/* Adds the problems of the cluster and of its members to `list`. */
void health_find_problems(const struct health_facts *f, struct problem_list *list);
/* Returns the overall health of the cluster, and appends a summary without a newline, such as
 * "healthy: 3 voters, tolerates 1 failure". `list` must have the problems from
 * health_find_problems(), and may have others. */
struct health health_evaluate(const struct health_facts *f, const struct problem_list *list,
                              struct buf *line);

#endif
