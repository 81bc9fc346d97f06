/* metrics.h - the text of /metrics (Prometheus 0.0.4), from one table.
 *
 * Units are seconds and bytes. A value that this node does not know has no sample. Threads: any.
 * Ownership: everything is borrowed for the call; output is appended. */
#ifndef RAFTD_RAFTD_METRICS_H
#define RAFTD_RAFTD_METRICS_H

#include "api/api.h"
#include "monitor/monitor.h"
#include "raftd/report.h"

struct metrics_counts {        /* since the process started */
    struct call_count changes; /* of the membership or the leader */
    uint64_t leader_changes;   /* how often the known leader or its term changed */
    uint64_t leaderships;      /* how often this node became leader */
    uint64_t handovers, handovers_failed;
    uint64_t snapshots_sent, snapshots_received;
    uint64_t disk_stalls;
};

struct metrics_view {
    const struct report_status *status;
    const struct metrics_counts *counts;
    struct http_stats http;
    struct api_stats api;
    struct call_count writes, reads;
    uint64_t watches_cancelled; /* these three of the admin socket */
    uint32_t watches, holders;
    double started_s, cpu_s; /* wall clock time of the start; CPU time used */
};

void metrics_put(struct buf *out, const struct metrics_view *view);

/* For manuals and tests: calls cb for each metric, in the order of the table. */
typedef void metrics_cb(void *arg, const char *name, const char *type, const char *help);
void metrics_each(metrics_cb *cb, void *arg);

#endif
