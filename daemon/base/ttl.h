/* ttl.h - what raftd and raftctl both know about the TTL of a lock. Pure. Threads: any. */
#ifndef RAFTD_BASE_TTL_H
#define RAFTD_BASE_TTL_H

#include <stdint.h>

/* A short TTL has its own timing: see docs/design/supervisor.md. */
static inline bool ttl_is_short(uint64_t ttl_ms)
{
    return ttl_ms < 3000;
}

/* The time between two renewals, and also the longest from SIGTERM to SIGKILL without one. */
static inline uint64_t ttl_pace_ms(uint64_t ttl_ms, bool is_short)
{
    return ttl_ms / (is_short ? 10 : 4);
}

#endif
