/* metrics.h - writes the text of /metrics (Prometheus 0.0.4) from one table.
 *
 * Units are seconds and bytes. A value that this node does not know has no sample. Threads: any.
 * Ownership: everything is borrowed for the call, and output is appended. */
#ifndef RAFTD_RAFTD_SHOW_METRICS_H
#define RAFTD_RAFTD_SHOW_METRICS_H

#include "core/native/once.h"
#include "core/scan/lock_scan.h"
#include "raftd/server/server.h"
#include "raftd/show/report.h"

struct metrics_view {
    struct report_status status;
    struct server_counts server_counts;
    struct http_stats http;
    struct api_stats api;
    struct dns_stats dns;
    struct call_count writes, reads;
    struct renewal_delay_histogram lock_renewal_delays;
    uint64_t watches_cancelled; /* this and the next two are of the admin socket */
    uint32_t admin_watch_count, leader_claim_holders;
    uint64_t cgroup_leases, cgroup_revocations;
    struct lock_scan locks; /* empty if the names of locks are hidden */
    struct run_list jobs;
    uint64_t last_backup_time_s;        /* since 1970; 0: never */
    double process_start_time_s, cpu_s; /* wall clock time of the start; CPU time used */
};

void metrics_put(struct buf *out, const struct metrics_view *view);

/* metrics_each() calls this for each metric, in the order of the table. The manual and the tests
 * use it. */
typedef void metrics_cb(void *arg, const char *name, const char *type, const char *help);
void metrics_each(metrics_cb *cb, void *arg);

#endif
