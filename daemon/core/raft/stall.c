/* Decides when a leader gives up the leadership because it commits nothing, although a majority
 * answers. */
#include "base/minmax.h"
#include "core/raft/internal.h"

/* the slowest link that is supported: 2 Mbit/s */
enum { LINK_BYTES_PER_MS = 256 };

void raft_set_stall_timeout(struct raft *r, uint32_t ms)
{
    r->commit_stall_timeout_ms = ms;
}

/* Returns true if the follower answers and its disk is not stalled, so that it should store the
 * entries in flight once they arrive. */
static bool follower_can_store(const struct raft *r, const struct progress *p)
{
    return progress_heard_within(p, r->config.election_timeout_ms, r->now) &&
           p->disk_ability != RAFT_STALLED;
}

static uint64_t voter_can_store(const struct raft *r, raft_id voter, mono_ms now)
{
    (void)now;
    const struct progress *p = peers_find(r, voter);

    return voter == r->config.id || (p && follower_can_store(r, p));
}

/* Returns the bytes in flight to this follower that can delay the next commit. If it lacks the next
 * entry, only its first message counts, because later ones wait behind that. Otherwise any of its
 * messages may fill a link that the followers share. A single entry is sent however large it is. */
static uint64_t bytes_delaying_commit(const struct raft *r, const struct progress *p)
{
    uint64_t first = p->window_count ? p->inflight_window[p->window_head].bytes : 0;
    uint64_t most = max_u64(first, r->config.append_bytes_max);

    return p->match <= r->commit ? first : min_u64(p->window_bytes, most);
}

/* Returns the milliseconds that the unacknowledged messages need on the slowest supported link.
 * Returns 0 if no majority could store them, because waiting would not help. */
static mono_ms transmission_time(const struct raft *r)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < r->peers_count; i++) {
        bytes += follower_can_store(r, &r->peers[i]) ? bytes_delaying_commit(r, &r->peers[i]) : 0;
    }
    bool is_of_use = bytes >= LINK_BYTES_PER_MS && quorum_reached_value(r, voter_can_store, r->now);
    return is_of_use ? bytes / LINK_BYTES_PER_MS : 0;
}

/* Returns true if another voter answers and has stored uncommitted entries. If none has, no other
 * leader could commit more than this one. */
static bool voter_has_uncommitted_entries(const struct raft *r)
{
    for (uint32_t i = 0; i < r->peers_count; i++) {
        const struct progress *p = &r->peers[i];
        if (p->match > r->commit && progress_is_responsive(p) &&
            membership_is_voter(membership_in_force(r), p->id)) {
            return true;
        }
    }
    return false;
}

mono_ms stall_deadline(const struct raft *r)
{
    if (r->commit_stall_timeout_ms == 0 || r->commit == r->log.last ||
        r->transfer.phase == TRANSFER_SENT || !voter_has_uncommitted_entries(r)) {
        return UINT64_MAX;
    }
    mono_ms usual = 2 * timing_replication_wait(r);
    return r->commit_advanced_at + max_u64(usual, r->commit_stall_timeout_ms) +
           transmission_time(r);
}

bool stall_timed_out(const struct raft *r)
{
    return r->now >= stall_deadline(r);
}
