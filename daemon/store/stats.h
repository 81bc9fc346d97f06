/* stats.h - statistics of commits. Pure. Threads: one at a time (loop thread). */
#ifndef RAFTD_STORE_STATS_H
#define RAFTD_STORE_STATS_H

#include <stdint.h>

enum { STORE_LATENCY_KEPT = 1000 };

struct store_latency { /* of the last commits; all zero: empty */
    uint32_t samples_us[STORE_LATENCY_KEPT];
    uint32_t count; /* in use */
    uint32_t next;  /* position of the oldest when all are in use */
};

void store_latency_add(struct store_latency *l, uint64_t us);

/* Returns the `percent`th percentile (1..100) of the recent commit times in microseconds, by
 * nearest rank, or 0 if there are none. */
uint32_t store_latency_percentile(const struct store_latency *l, uint32_t percent);

#endif
