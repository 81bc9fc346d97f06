/* problem_scan.h - the problem scan: makes the list of problems (core/health/problem.h) and the
 * overall health from what a node knows. The daemon and the simulator run the same code.
 *
 * Pure. Threads: that of the node. Ownership: the input is borrowed for the call. All zeros is a
 * new `struct problem_scan`, which is kept for as long as the node. */
#ifndef RAFTD_CORE_SCAN_PROBLEM_SCAN_H
#define RAFTD_CORE_SCAN_PROBLEM_SCAN_H

#include "core/health/differences.h"
#include "core/health/health.h"
#include "core/health/past_problems.h"
#include "core/node/node.h"
#include "core/scan/lock_scan.h"

enum { SCAN_INTERVAL_MS = 500 }; /* the caller scans at least this often */

struct scan_planned_work {         /* the state of planned.c */
    raft_id member_in_maintenance; /* the member in maintenance at the last scan; 0 if none */
    mono_ms maintenance_ended_at;  /* the first scan without a permit; 0 while there is one */
    bool has_seen_formation;
    raft_index membership_index; /* index of the membership at the last scan */
    mono_ms membership_seen_at;
};

struct scan_quorum_loss { /* the state of quorum_loss.c */
    mono_ms
        last_without_quorum_at; /* the last scan without a quorum; 0 if there has been a leader since */
    mono_ms leader_regained_at; /* the first election after the loss; 0 if no loss is remembered */
};

struct problem_scan {
    struct scan_planned_work planned_work;
    struct scan_quorum_loss quorum_loss;
    struct problem_overflow overflow; /* from the last scan */
    struct resumed_outage {
        uint64_t key;         /* problem_start_time_key(); 0 if the slot is free */
        uint64_t began_at_ms; /* wall clock */
    } resumed_outages[PROBLEMS_MAX];
    bool has_had_leader_report;        /* some poll has had a report from a leader */
    bool lacked_leader_report;         /* the last poll had no report from a leader */
    mono_ms leads_without_lease_since; /* since when this node has led without a lease; else 0 */
};

struct scan_input {
    mono_ms now;
    uint64_t wall_ms;
    bool hides_lock_names;                           /* as in struct problem_list */
    const struct application_list *configured_locks; /* [cluster] locks; may be NULL */
    const struct lock_scan *locks;                   /* from lock_scan_all() */
    struct past_problems
        *failure_history; /* gets each failure of a service that no outage covers; may be NULL */
    enum peer_disk disk;
    uint64_t free_bytes, reserve_bytes; /* of that disk, or HEALTH_UNKNOWN */
    /* Appends where an application that is down has failed and waits, and why it does not move. May
     * be NULL. `column` and `record` are NULL if the leader reports no names. */
    void (*describe_down_application)(const void *arg, const struct table_column *column,
                                      const struct service_record *record, struct buf *out);
    uint32_t probation_left_ms; /* as in struct health_facts */
    const void *arg;
};

struct scan_result {
    struct problem_list problems;
    struct health health;
    struct node_health members;
    uint32_t tolerance_lost_to_links; /* as in struct health_facts */
    bool has_recent_link_loss;        /* as in struct node_links */
    char setting_differences[SHARED_SETTING_COUNT]
                            [PROBLEM_TEXT_SIZE / 2]; /* "" if all members agree */
    uint64_t applications_down; /* a bit for each column of node_applications() that is down */
};

/* Takes over the critical outages that still lasted when this node's previous process ended. Call
 * it before the first scan. If all members were down, each outage continues until its service is
 * up. */
void problem_scan_resume_outages(struct problem_scan *scan, const struct past_problems *past);

/* Scans the node for problems, fills in `out`, and appends the health summary to `line`. The start
 * times of the problems are recorded in the node. */
void problem_scan_run(struct problem_scan *scan, struct node *node, const struct scan_input *in,
                      struct scan_result *out, struct buf *line);

#endif
