/* The two leases of a leader (thesis 6.4.1). While the short lease for reads lasts, no other node
 * can be elected. While the long lease lasts, no other node can claim to lead. */
#include "base/minmax.h"
#include "core/raft/internal.h"

static uint64_t voter_acked_send_time(const struct raft *r, raft_id voter, mono_ms now)
{
    const struct progress *p = peers_find(r, voter);

    if (voter == r->config.id) {
        return now;
    }
    return p ? p->acked_sent_at : 0;
}

void raft_set_min_election_timeout(struct raft *r, uint32_t election_timeout_ms)
{
    bool shorter = election_timeout_ms < r->config.election_timeout_ms;

    r->min_election_timeout_ms = shorter ? election_timeout_ms : r->config.election_timeout_ms;
}

/* Returns the length of a lease for the election timeout T. A voter's clock may run 11/9 as fast as
 * ours, and is rounded down. 0.8 T allows for both, unless T is below 45 ms. */
static mono_ms lease_length(uint32_t timeout_ms)
{
    mono_ms refused = mono_ms_left(0, timeout_ms);

    return min_u64((mono_ms)timeout_ms * 8 / 10, refused * 9 / 11);
}

uint32_t lease_length_ms(const struct raft *r)
{
    return (uint32_t)lease_length(r->min_election_timeout_ms);
}

/* Returns 0.8 R. No allowance for rounding is needed, because the voter adds 1 ms to R. */
uint32_t lease_read_length_ms(const struct raft *r)
{
    return loyalty_short_no_vote_ms(r->min_election_timeout_ms) * 8 / 10;
}

static mono_ms lease_end_for_length(const struct raft *r, mono_ms length, mono_ms now)
{
    mono_ms stamp =
        r->state == RAFT_LEADER ? quorum_reached_value(r, voter_acked_send_time, now) : 0;

    return stamp ? stamp + length : 0;
}

mono_ms lease_end(const struct raft *r, uint32_t timeout_ms, mono_ms now)
{
    return lease_end_for_length(r, lease_length(timeout_ms), now);
}

static uint32_t lease_time_left(const struct raft *r, mono_ms length, mono_ms now)
{
    /* After TimeoutNow the target may be elected in spite of the lease. A leader with a hung
     * disk is about to hand over. */
    if (r->transfer.phase == TRANSFER_SENT || r->disk_stalled) {
        return 0;
    }
    mono_ms end = lease_end_for_length(r, length, now);

    return end > now ? (uint32_t)(end - now) : 0;
}

uint32_t raft_lease_remaining(const struct raft *r, mono_ms now)
{
    return lease_time_left(r, lease_length_ms(r), now);
}

uint32_t raft_read_lease_remaining(const struct raft *r, mono_ms now)
{
    return lease_time_left(r, lease_read_length_ms(r), now);
}

void raft_renew_lease(struct raft *r)
{
    r->lease_renewal_wanted = true;
}

mono_ms lease_renewal_due(const struct raft *r)
{
    return r->lease_renewal_wanted
               ? r->last_heartbeat_round_at + loyalty_short_no_vote_ms(r->min_election_timeout_ms)
               : UINT64_MAX;
}

mono_ms raft_quorum_contact_age(const struct raft *r, mono_ms now)
{
    return now - quorum_reached_value(r, voter_acked_send_time, now);
}
