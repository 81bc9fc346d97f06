#include "raftctl/bench/histogram.h"

#include "base/minmax.h"

/* Returns the index of the bucket for a value. Each value below 64 has its own bucket. Above that,
 * each power of two is divided into 64 buckets. */
static uint32_t bucket_index_of_value(uint64_t value)
{
    if (value < HISTOGRAM_STEPS) {
        return (uint32_t)value;
    }
    uint32_t shift = 63U - 6U - (uint32_t)__builtin_clzll(value);
    uint64_t bucket = (uint64_t)HISTOGRAM_STEPS * shift + (value >> shift);
    return bucket < HISTOGRAM_BUCKETS ? (uint32_t)bucket : HISTOGRAM_BUCKETS - 1;
}

static uint64_t bucket_upper_bound(uint32_t bucket)
{
    if (bucket < HISTOGRAM_STEPS) {
        return bucket;
    }
    uint32_t shift = bucket / HISTOGRAM_STEPS - 1;
    uint64_t step = bucket - HISTOGRAM_STEPS * shift;
    return ((step + 1) << shift) - 1;
}

void histogram_add(struct histogram *h, uint64_t value)
{
    h->count++;
    h->buckets[bucket_index_of_value(value)]++;
    if (value > h->max) {
        h->max = value;
    }
}

uint64_t histogram_percentile(const struct histogram *h, uint32_t per_mille)
{
    uint64_t wanted = h->count / 1000 * per_mille + (h->count % 1000 * per_mille + 999) / 1000;
    uint64_t seen = 0;

    if (wanted == 0) {
        wanted = 1; /* the smallest value */
    }
    for (uint32_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        seen += h->buckets[i];
        if (seen >= wanted) {
            /* The last bucket also holds all larger values. */
            uint64_t end = i + 1 < HISTOGRAM_BUCKETS ? bucket_upper_bound(i) : h->max;
            return min_u64(end, h->max);
        }
    }
    return h->max;
}
