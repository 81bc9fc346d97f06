/* scans.h - the product's problem scan, run on a simulated host as raftd runs it. */
#ifndef RAFTD_TESTS_SIM_SCANS_H
#define RAFTD_TESTS_SIM_SCANS_H

#include "core/scan/problem_scan.h"

struct sim;
struct sim_host;

struct sim_scan { /* all zeros after each start of the host */
    struct problem_scan state;
    uint64_t traced; /* a hash of the last list in the trace */
};

/* Advances the service records of a host that is up, and lists its problems in `out`.
 * `listed_locks` is [cluster] locks. If it is NULL, the scan leaves out all locks. The scan follows
 * a turn, because the ages in the node count from that. Returns false if the host crashes in it. */
bool scan_host(struct sim *s, struct sim_host *h, const struct application_list *listed_locks,
               struct scan_result *out);

#endif
