/* histogram.h - counts latencies in buckets. The width of a bucket is at most 1/64 (1.6 %) of the
 * latencies in it. Threads: one. Plain data of 19 KiB; all zeros: empty. */
#ifndef RAFTD_RAFTCTL_BENCH_HISTOGRAM_H
#define RAFTD_RAFTCTL_BENCH_HISTOGRAM_H

#include <stdint.h>

enum { HISTOGRAM_STEPS = 64, HISTOGRAM_BUCKETS = 38 * HISTOGRAM_STEPS };

struct histogram {
    uint64_t count;
    uint64_t max; /* exact */
    uint64_t buckets[HISTOGRAM_BUCKETS];
};

void histogram_add(struct histogram *h, uint64_t value);

/* Returns a percentile: the smallest value that at least `per_mille` of a thousand values do not
 * exceed. It is rounded up to the end of its bucket, but is never above the largest value seen.
 * Returns 0 for an empty histogram. */
uint64_t histogram_percentile(const struct histogram *h, uint32_t per_mille);

#endif
