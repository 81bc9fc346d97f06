/* health.h - the verdict on a cluster: a word for programs, a line for people, and the number of
 * failures it tolerates.
 *
 * Pure: plain facts become problems (problem.h), and the list of all problems gives the verdict.
 * raftd judges what the leader reports to every member, so all members come to the same verdict.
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

const char *health_status_name(enum health_status status); /* "healthy", "no_quorum" */

struct health_member {
    uint64_t id;
    const char *name;  /* "" or NULL: none */
    bool has_namesake; /* another member has that name */
    bool answers;      /* answers the leader, or this node if there is no leader */
    uint64_t silent_ms;
    const char *refusal;   /* why the last connection to it was refused; NULL: it was not */
    bool is_maintained;    /* it is in maintenance */
    const char *disk;      /* "ok", "low", "slow", "stalled"; NULL: not known */
    const char *lag;       /* of a voter that cannot write for it: "is far behind"; NULL: none */
    const char *no_return; /* why its links would not come back after a break; NULL: they would */
    bool has_bad_files;    /* that problem explains the state of its disk */
    uint32_t lacks;        /* a bit for each of the members to which it has long had no link */
    /* What to do if it does not answer. Empty for the usual advice. */
    char silence_advice[PROBLEM_ADVICE_SIZE];
};

struct health_facts { /* text may be NULL or "" */
    uint64_t self;    /* id of this node */
    const char *name;
    bool has_namesake;          /* as in struct health_member */
    const char *state, *reason; /* as in `status` */
    const char *disk_reason; /* the part of `reason` about the disk; NULL: it has another subject */
    const char *two_clusters, *quota; /* sentences on these problems, which `reason` then lacks */
    bool leader_known;
    bool is_behind;       /* this node cannot apply what its leader sends, and `reason` says so */
    bool is_cut_off;      /* it hears its leader but has no link to it, and `reason` says so */
    bool awaits_election; /* a lost quorum has just returned, so no leader is to be expected yet */
    bool moves;           /* the leadership is about to move, and `reason` says why */
    uint64_t voters, need, reachable;
    uint64_t unable;   /* reachable voters that cannot write */
    uint64_t low;      /* those that can, but only from the reserve of their disk */
    uint64_t unlinked; /* links that are missing or would not return lower the tolerance by this */
    const char *quorum_advice; /* a sentence, if this node knows better than the table */
    const char *services;      /* the names of those that need a leader: "billing, mail" */
    uint32_t proving_ms;       /* after a failure, its new copy has to last so much longer */
    const char *disk;
    bool has_bad_files; /* as in struct health_member */
    uint64_t free_bytes, reserve_bytes;
    const struct health_member *members;
    uint32_t members_count;
};

struct health {
    enum health_status status;
    uint64_t tolerates;        /* of voters */
    size_t headline_size;      /* of the line, up to the sentences of the problems */
    size_t remark_size;        /* of its end, if that says why the leadership moves */
    bool has_starting_service; /* it is within its allowance, and may yet fail */
    uint32_t proving_ms; /* as in the facts, if only that copy decides whether it is healthy */
};

/* Adds the problems of the cluster and of its members. */
void health_find(const struct health_facts *f, struct problem_list *list);
/* Appends one line without a newline: "healthy: 3 voters, tolerates 1 failure". The list has those
 * problems, and may have others. */
struct health health_judge(const struct health_facts *f, const struct problem_list *list,
                           struct buf *line);

#endif
