/* rates.h - writes and reads per second, from the counters in the last few overviews. All zero is
 * the empty state. Threads: any. */
#ifndef RAFTD_RAFTCTL_TOP_RATES_H
#define RAFTD_RAFTCTL_TOP_RATES_H

#include <jansson.h>
#include <stdint.h>

enum { RATES_SAMPLES = 5 };

struct rates {
    struct rates_sample {
        uint64_t uptime_ms, total_writes, total_reads;
    } samples[RATES_SAMPLES]; /* the newest first */
    uint32_t sample_count;
    double writes_per_s, reads_per_s; /* valid if count > 1 */
};

void rates_add_sample(struct rates *r, const json_t *overview);

#endif
