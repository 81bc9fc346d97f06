#include "raftctl/maintain/rules/absence.h"

#include "base/check.h"
#include "base/crc.h"
#include "base/minmax.h"

void presence_count_key(struct leased_key_tally *p, uint64_t lease, uint64_t ttl_ms)
{
    p->key_count++;
    p->lease_hash_sum += (uint32_t)hash64_mix(0, lease);
    p->max_ttl_ms = max_u64(p->max_ttl_ms, ttl_ms);
}

/* Returns true if the lease has been renewed since the wait began. A long lease always counts,
 * because its next renewal would take too long. */
bool presence_lease_is_live(uint64_t ttl_ms, uint64_t remaining_ms, uint64_t now)
{
    return remaining_ms && (ttl_ms > ABSENCE_LIMIT_MS || remaining_ms + now >= ttl_ms);
}

enum client_return_status absence_check_clients_back(struct client_return_tracker *a,
                                                     struct leased_key_tally found, uint64_t now)
{
    const uint64_t proof_ms = min_u64(found.max_ttl_ms, ABSENCE_PROOF_MS);

    rd_assert(now >= a->leases_changed_at);
    if (found.lease_hash_sum != a->at_last_poll.lease_hash_sum) {
        a->leases_changed_at = now;
    }
    a->at_last_poll = found;
    if (found.key_count < a->before_work.key_count) {
        return now < ABSENCE_LIMIT_MS ? ABSENCE_AWAY : ABSENCE_OVERDUE;
    }
    if (found.lease_hash_sum == a->before_work.lease_hash_sum ||
        now >= a->leases_changed_at + proof_ms) {
        return ABSENCE_BACK;
    }
    return a->leases_changed_at < ABSENCE_LIMIT_MS ? ABSENCE_PROVING : ABSENCE_OVERDUE;
}
