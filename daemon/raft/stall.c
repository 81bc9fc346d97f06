/* When a leader gives way because it commits nothing, although a majority answers. */
#include "base/minmax.h"
#include "raft/internal.h"

/* the slowest link that is supported: 2 Mbit/s */
enum { LINK_BYTES_PER_MS = 256 };

void raft_set_stall_timeout(struct raft *r, uint32_t ms)
{
    r->stall_ms = ms;
}

/* The size of the largest message to it that has to arrive next. A single entry is sent however
 * large it is. */
static uint64_t next_bytes_max(const struct raft *r, const struct progress *p)
{
    uint64_t first = p->window_count ? p->window[p->window_head].bytes : 0;
    uint64_t most = max_u64(first, r->config.append_bytes_max);

    return min_u64(p->window_bytes, most);
}

/* Unacknowledged messages need time on a slow link, which the followers may share. */
static mono_ms time_on_the_way(const struct raft *r)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < r->peers_count; i++) {
        bytes += progress_answers(&r->peers[i]) ? next_bytes_max(r, &r->peers[i]) : 0;
    }
    return bytes / LINK_BYTES_PER_MS;
}

/* Does another voter that answers store what it is sent? If none does, no other leader could
 * commit more than this one. */
static bool has_storing_voter(const struct raft *r)
{
    for (uint32_t i = 0; i < r->peers_count; i++) {
        const struct progress *p = &r->peers[i];
        if (p->match > r->commit && progress_answers(p) &&
            membership_is_voter(raft_in_force(r), p->id)) {
            return true;
        }
    }
    return false;
}

mono_ms stall_deadline(const struct raft *r)
{
    if (r->stall_ms == 0 || r->commit == r->log.last || r->transfer.phase == TRANSFER_SENT ||
        !has_storing_voter(r)) {
        return UINT64_MAX;
    }
    mono_ms usual = 2 * patience_for_entries(r);
    return r->commit_moved + max_u64(usual, r->stall_ms) + time_on_the_way(r);
}

bool stall_timed_out(const struct raft *r)
{
    return r->now >= stall_deadline(r);
}
