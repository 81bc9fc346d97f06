/* minmax.h - the smaller and the larger of two sizes, counts, indexes or durations. For two points
 * in time, mono.h has mono_earlier() and mono_later(). Pure. Threads: any. */
#ifndef RAFTD_BASE_MINMAX_H
#define RAFTD_BASE_MINMAX_H

#include <stdint.h>

static inline uint64_t min_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t max_u64(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* The 32-bit versions. Their result needs no cast, so the compiler still reports a wider
 * argument. */
static inline uint32_t min_u32(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

static inline uint32_t max_u32(uint32_t a, uint32_t b)
{
    return a > b ? a : b;
}

#endif
