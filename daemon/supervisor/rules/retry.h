/* retry.h - when to try again: the pause doubles after each failure, up to a limit.
 *
 * Pure. Threads: one. Ownership: plain data. */
#ifndef RAFTD_SUPERVISOR_RULES_RETRY_H
#define RAFTD_SUPERVISOR_RULES_RETRY_H

#include "base/minmax.h"
#include "base/mono.h"

enum { RETRY_MS = 100 }; /* the usual pause before raftd is asked again */

struct retry {        /* begins as zeros */
    mono_ms at;       /* of the next attempt */
    uint64_t last_ms; /* the last pause; 0: the last attempt has succeeded */
};

static inline mono_ms retry_later(struct retry *r, mono_ms now, uint64_t min_ms, uint64_t max_ms)
{
    r->last_ms = min_u64(max_u64(2 * r->last_ms, min_ms), max_ms);
    r->at = now + r->last_ms;
    return r->at;
}

#endif
