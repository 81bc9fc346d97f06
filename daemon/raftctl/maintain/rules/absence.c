#include "raftctl/maintain/rules/absence.h"

#include "base/check.h"
#include "base/crc.h"
#include "base/minmax.h"

void presence_add(struct presence *p, uint64_t lease, uint64_t ttl_ms)
{
    p->count++;
    p->sum += (uint32_t)hash64_mix(0, lease);
    p->ttl_ms = max_u64(p->ttl_ms, ttl_ms);
}

/* Returns true if the lease has been renewed since the wait began. A long lease always counts,
 * because its next renewal would take too long. */
bool presence_lease_counts(uint64_t ttl_ms, uint64_t remaining_ms, uint64_t now)
{
    return remaining_ms && (ttl_ms > ABSENCE_LIMIT_MS || remaining_ms + now >= ttl_ms);
}

enum absence_status absence_evaluate(struct absence *a, struct presence found, uint64_t now)
{
    const uint64_t proof_ms = min_u64(found.ttl_ms, ABSENCE_PROOF_MS);

    rd_assert(now >= a->changed_at);
    if (found.sum != a->last.sum) {
        a->changed_at = now;
    }
    a->last = found;
    if (found.count < a->before.count) {
        return now < ABSENCE_LIMIT_MS ? ABSENCE_AWAY : ABSENCE_OVERDUE;
    }
    if (found.sum == a->before.sum || now >= a->changed_at + proof_ms) {
        return ABSENCE_BACK;
    }
    return a->changed_at < ABSENCE_LIMIT_MS ? ABSENCE_PROVING : ABSENCE_OVERDUE;
}
