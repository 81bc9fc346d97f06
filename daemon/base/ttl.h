/* ttl.h - what raftd and raftctl both know about the TTL of a lock. Pure. Threads: any. */
#ifndef RAFTD_BASE_TTL_H
#define RAFTD_BASE_TTL_H

#include <stdint.h>

/* Returns true if a lock's TTL is so short that it needs its own timing; see
 * docs/design/supervisor.md. */
static inline bool ttl_is_short(uint64_t ttl_ms)
{
    return ttl_ms < 3000;
}

/* Returns the time between two renewals of a lock. This is also the longest time from SIGTERM to
 * SIGKILL if no renewal succeeds. */
static inline uint64_t ttl_renewal_interval_ms(uint64_t ttl_ms, bool is_short)
{
    return ttl_ms / (is_short ? 10 : 4);
}

#endif
