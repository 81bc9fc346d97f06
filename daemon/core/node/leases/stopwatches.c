#include <string.h>

#include "base/minmax.h"
#include "core/node/internal.h"

enum {
    STARTS_KEPT = 256,   /* starts that are kept before all leases are searched for unused ones */
    READINGS_MAX = 4096, /* leases that are examined for one entry */
};
static const uint64_t READING = STATE_LEASE_ID_MAX + 1; /* set in each word of readings */

/* Advances the clock while a leader is known. A pause does not count, as in leases.c, and neither
 * does a term whose leader has committed nothing. */
void stopwatches_advance_clock(struct node *n, mono_ms gap)
{
    mono_ms timeout = n->config.raft.election_timeout_ms;

    if (gap == 0 || gap > timeout) {
        return;
    }
    const struct raft_view view = core_view(n);
    bool is_heard = view.state == RAFT_LEADER || n->now + gap < view.leader_contact + timeout;
    if (view.leader && is_heard && state_term(n->state) == view.term) {
        n->lease_stopwatches.time_with_leader_ms += gap;
    }
}

const struct stopwatch_start *stopwatch_find_running(const struct node *n,
                                                     const struct state_lease *lease)
{
    const struct stopwatches *w = &n->lease_stopwatches;
    const struct timer *renewal = timers_find(&w->renewal_indexes, lease->id);
    raft_index cleared = renewal ? renewal->expires_at : lease->grant_index;
    uint32_t low = 0, high = w->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (w->starts[middle].index > cleared) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low < w->count ? &w->starts[low] : NULL;
}

/* Returns the lease's last logged reading plus the time since, or 0 if it has none. Clocks may
 * differ by a tenth each way, so only 4/5 of the time that this node has measured counts. The
 * reading from the log counts in full. */
static mono_ms idle_ms_from_log(const struct node *n, const struct state_lease *lease,
                                mono_ms clock)
{
    const struct timer *read = timers_find(&n->lease_stopwatches.logged_idle_times, lease->id);

    return read ? (4 * clock - read->expires_at) / 5 : 0;
}

static mono_ms safe_idle_ms_to_log(const struct node *n, const struct state_lease *lease)
{
    const struct stopwatch_start *start = stopwatch_find_running(n, lease);
    mono_ms clock = n->lease_stopwatches.time_with_leader_ms;

    return max_u64(start ? (clock - start->clock_at_start) * 4 / 5 : 0,
                   idle_ms_from_log(n, lease, clock));
}

/* Returns the larger of the measured idle time and the logged one. Both count up to the same
 * moment, so their sum would count time twice. */
mono_ms stopwatch_idle_ms(const struct node *n, const struct state_lease *lease, mono_ms clock)
{
    const struct stopwatch_start *start = stopwatch_find_running(n, lease);

    return max_u64(start ? clock - start->clock_at_start : 0, idle_ms_from_log(n, lease, clock));
}

uint64_t stopwatches_next_id_to_log(const struct node *n)
{
    return state_lease_count(n->state) > READINGS_MAX
               ? n->lease_stopwatches.last_logged_lease_id + 1
               : 0;
}

uint64_t stopwatches_encode_readings(const struct node *n, uint64_t from, struct buf *out)
{
    const struct state_lease *lease = state_lease_lower_bound(n->state, from);

    for (uint32_t i = 0; lease && i < READINGS_MAX; i++) {
        if (stopwatch_find_running(n, lease)) {
            if (out->size == 0) {
                buf_put_u8(out, STOPWATCH_RENEWED);
                buf_put_u64(out, READING | state_applied_index(n->state));
            }
            buf_put_u64(out, READING | lease->id);
            buf_put_u64(out, READING | safe_idle_ms_to_log(n, lease));
        }
        lease = state_lease_lower_bound(n->state, lease->id + 1);
    }
    return lease ? lease->id : 0;
}

/* Adopts logged readings that exceed this node's own. A lease that was granted after `as_of` is
 * skipped, because it only shares its id with the one that was timed. */
static void adopt_logged_idle_times(struct node *n, raft_index as_of, struct cursor pairs)
{
    struct stopwatches *w = &n->lease_stopwatches;

    while (pairs.left >= 2 * sizeof(uint64_t)) {
        w->last_logged_lease_id = cursor_u64(&pairs) & ~READING;
        const struct state_lease *lease = state_find_lease(n->state, w->last_logged_lease_id);
        mono_ms idle = cursor_u64(&pairs) & ~READING;

        if (lease && lease->grant_index <= as_of && idle > safe_idle_ms_to_log(n, lease)) {
            timers_set(&w->logged_idle_times, lease->id, 4 * w->time_with_leader_ms - 5 * idle);
        }
    }
}

static void forget_unused_starts(struct node *n)
{
    struct stopwatches *w = &n->lease_stopwatches;
    const struct stopwatch_start *oldest = w->starts + w->count;

    for (const struct state_lease *lease = state_lease_lower_bound(n->state, 1); lease;
         lease = state_lease_lower_bound(n->state, lease->id + 1)) {
        const struct stopwatch_start *start = stopwatch_find_running(n, lease);

        oldest = start && start < oldest ? start : oldest;
    }
    w->count -= (uint32_t)(oldest - w->starts);
    memmove(w->starts, oldest, w->count * sizeof *oldest);
}

static void start_all_stopwatches(struct node *n, raft_index index)
{
    struct stopwatches *w = &n->lease_stopwatches;

    if (w->count == w->capacity && w->count >= STARTS_KEPT) {
        forget_unused_starts(n);
    }
    w->starts = mem_grow(w->starts, w->count, &w->capacity, sizeof *w->starts);
    w->starts[w->count++] = (struct stopwatch_start){index, w->time_with_leader_ms};
}

static void apply_renewal_payload(struct node *n, raft_index index, struct cursor ids)
{
    while (ids.left >= sizeof(uint64_t)) {
        uint64_t id = cursor_u64(&ids);

        if (id & READING) {
            adopt_logged_idle_times(n, id & ~READING, ids);
            return;
        }
        if (state_find_lease(n->state, id)) {
            timers_set(&n->lease_stopwatches.renewal_indexes, id, index);
            timers_remove(&n->lease_stopwatches.logged_idle_times, id);
        }
    }
}

static uint8_t noop_kind(const struct raft_entry *e)
{
    return e->data && e->data->size > 0 ? e->data->data[0] : 0;
}

void stopwatches_on_noop(struct node *n, const struct raft_entry *e)
{
    uint8_t kind = noop_kind(e);

    if (kind == STOPWATCH_START) {
        start_all_stopwatches(n, e->index);
    } else if (kind == STOPWATCH_RENEWED) {
        apply_renewal_payload(n, e->index, cursor_over(e->data->data + 1, e->data->size - 1));
    } else {
        stopwatches_clear(n);
    }
}

void stopwatches_keep_stored_noop(struct node *n, const struct raft_entry *e)
{
    struct stopwatches *w = &n->lease_stopwatches;

    if (e->type == RAFT_ENTRY_NOOP && noop_kind(e) != STOPWATCH_START) {
        w->restored_noops = mem_grow(w->restored_noops, w->restored_count, &w->restored_capacity,
                                     sizeof *w->restored_noops);
        w->restored_noops[w->restored_count++] = (struct raft_entry){
            .index = e->index, .data = e->data ? blob_copy(e->data->data, e->data->size) : NULL};
    }
}

static void free_restored_noops(struct stopwatches *w)
{
    for (uint32_t i = 0; i < w->restored_count; i++) {
        blob_unref(w->restored_noops[i].data);
    }
    mem_free(w->restored_noops);
}

/* Replays the restored no-ops that lie after the log's base and are applied. Later entries may not
 * be committed. If a snapshot or `recover` has replaced the log, renewals are missing in it. */
void stopwatches_replay_noops(struct node *n)
{
    struct stopwatches found = n->lease_stopwatches;

    n->lease_stopwatches = (struct stopwatches){0};
    for (uint32_t i = 0; i < found.restored_count; i++) {
        const struct raft_entry *e = &found.restored_noops[i];

        if (e->index > n->view_at_start.base_index && e->index <= state_applied_index(n->state)) {
            stopwatches_on_noop(n, e);
        }
    }
    free_restored_noops(&found);
}

/* Clears the stopwatches of leases that were granted or revoked, because an id may be granted
 * again. */
void stopwatches_on_entry_applied(struct node *n)
{
    uint64_t id;

    for (uint32_t i = 0; (id = state_changed_lease_id(n->state, i)) != 0; i++) {
        timers_remove(&n->lease_stopwatches.renewal_indexes, id);
        timers_remove(&n->lease_stopwatches.logged_idle_times, id);
        stopwatches_record_renewal(n, id);
    }
}

/* Records the time of a grant or renewal. This needs an [api] port, because the leader copies its
 * replies only to members that have one. */
void stopwatches_record_renewal(struct node *n, uint64_t id)
{
    if (n->config.api_url[0] && state_find_lease(n->state, id)) {
        timers_set(&n->lease_stopwatches.last_renewal_times, id,
                   n->lease_stopwatches.time_with_leader_ms);
    } else {
        timers_remove(&n->lease_stopwatches.last_renewal_times, id);
    }
}

void stopwatches_clear(struct node *n)
{
    struct stopwatches *w = &n->lease_stopwatches;

    mem_free(w->starts);
    timers_clear(&w->renewal_indexes);
    timers_clear(&w->logged_idle_times);
    timers_clear(&w->last_renewal_times);
    free_restored_noops(w);
    *w = (struct stopwatches){.time_with_leader_ms = w->time_with_leader_ms};
}

bool node_lease_is_renewed(const struct node *n, const struct state_lease *lease)
{
    return !stopwatch_find_running(n, lease);
}

mono_ms node_lease_idle_ms(const struct node *n, const struct state_lease *lease)
{
    const struct timer *heard = timers_find(&n->lease_stopwatches.last_renewal_times, lease->id);
    const mono_ms clock = n->lease_stopwatches.time_with_leader_ms;

    return max_u64(heard ? clock - heard->expires_at : 0, stopwatch_idle_ms(n, lease, clock));
}
