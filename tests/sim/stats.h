/* stats.h - what the simulations have done, for the line of the result. */
#ifndef RAFTD_TESTS_SIM_STATS_H
#define RAFTD_TESTS_SIM_STATS_H

#include <stdint.h>

struct sim_stats {
    uint64_t events, turns, messages, crashes, elections, entries, ops_done, reads_done;
    uint64_t changes, handovers, claims, releases, shortened, wipes, refusals, restored, trims,
        snapshots;
    uint64_t leases, expiries, keepalives, watched, cancellations, histories, gaps, range_gaps,
        wins, moves, evictions, recoveries, largest, copies, stops, quorum_stops, swaps, swaps_cut;
    uint64_t promotions, demotions; /* by a leader itself, as the swaps */
    uint64_t outages; /* that had to be critical (truth.h). The fields after it are no sums */
    uint64_t unnamed_ms_max, false_alarm_ms_max;
};

void sim_add_stats(struct sim_stats *to, const struct sim_stats *from);

#endif
