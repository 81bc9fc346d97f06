/* retry.h - exponential back-off: the delay doubles after each failure, up to a limit.
 *
 * Pure. Threads: one. Ownership: plain data. */
#ifndef RAFTD_SUPERVISOR_RULES_RETRY_H
#define RAFTD_SUPERVISOR_RULES_RETRY_H

#include "base/minmax.h"
#include "base/mono.h"

enum { RETRY_MS = 100 }; /* the usual delay before a request to raftd is repeated */

struct retry {              /* starts as all zeros */
    mono_ms at;             /* time of the next attempt */
    uint64_t last_delay_ms; /* the last delay; 0 if the last attempt succeeded */
};

static inline mono_ms retry_later(struct retry *r, mono_ms now, uint64_t min_ms, uint64_t max_ms)
{
    r->last_delay_ms = min_u64(max_u64(2 * r->last_delay_ms, min_ms), max_ms);
    r->at = now + r->last_delay_ms;
    return r->at;
}

#endif
