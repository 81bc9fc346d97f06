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
void stopwatches_begin(struct node *n, mono_ms gap)
{
    mono_ms timeout = n->config.raft.election_timeout_ms;

    if (gap == 0 || gap > timeout) {
        return;
    }
    const struct raft_view view = core_view(n);
    bool is_heard = view.state == RAFT_LEADER || n->now + gap < view.leader_contact + timeout;
    if (view.leader && is_heard && state_term(n->state) == view.term) {
        n->stopwatches.clock += gap;
    }
}

const struct stopwatch_start *stopwatch_of(const struct node *n, const struct state_lease *lease)
{
    const struct stopwatches *w = &n->stopwatches;
    const struct timer *renewal = timers_find(&w->renewed, lease->id);
    raft_index cleared = renewal ? renewal->at : lease->granted;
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
static mono_ms time_read(const struct node *n, const struct state_lease *lease, mono_ms clock)
{
    const struct timer *read = timers_find(&n->stopwatches.read, lease->id);

    return read ? (4 * clock - read->at) / 5 : 0;
}

static mono_ms reading_of(const struct node *n, const struct state_lease *lease)
{
    const struct stopwatch_start *start = stopwatch_of(n, lease);
    mono_ms clock = n->stopwatches.clock;

    return max_u64(start ? (clock - start->at) * 4 / 5 : 0, time_read(n, lease, clock));
}

/* Returns the larger of the measured idle time and the logged one. Both count up to the same
 * moment, so their sum would count time twice. */
mono_ms stopwatch_idle_ms(const struct node *n, const struct state_lease *lease, mono_ms clock)
{
    const struct stopwatch_start *start = stopwatch_of(n, lease);

    return max_u64(start ? clock - start->at : 0, time_read(n, lease, clock));
}

uint64_t stopwatches_first_unread(const struct node *n)
{
    return state_leases(n->state) > READINGS_MAX ? n->stopwatches.read_last + 1 : 0;
}

uint64_t stopwatches_put_readings(const struct node *n, uint64_t from, struct buf *out)
{
    const struct state_lease *lease = state_lease_from(n->state, from);

    for (uint32_t i = 0; lease && i < READINGS_MAX; i++) {
        if (stopwatch_of(n, lease)) {
            if (out->size == 0) {
                buf_put_u8(out, STOPWATCH_RENEWED);
                buf_put_u64(out, READING | state_index(n->state));
            }
            buf_put_u64(out, READING | lease->id);
            buf_put_u64(out, READING | reading_of(n, lease));
        }
        lease = state_lease_from(n->state, lease->id + 1);
    }
    return lease ? lease->id : 0;
}

/* Adopts logged readings that exceed this node's own. A lease that was granted after `as_of` is
 * skipped, because it only shares its id with the one that was timed. */
static void take_readings(struct node *n, raft_index as_of, struct cursor pairs)
{
    struct stopwatches *w = &n->stopwatches;

    while (pairs.left >= 2 * sizeof(uint64_t)) {
        w->read_last = cursor_u64(&pairs) & ~READING;
        const struct state_lease *lease = state_lease(n->state, w->read_last);
        mono_ms idle = cursor_u64(&pairs) & ~READING;

        if (lease && lease->granted <= as_of && idle > reading_of(n, lease)) {
            timers_set(&w->read, lease->id, 4 * w->clock - 5 * idle);
        }
    }
}

static void forget_unused_starts(struct node *n)
{
    struct stopwatches *w = &n->stopwatches;
    const struct stopwatch_start *oldest = w->starts + w->count;

    for (const struct state_lease *lease = state_lease_from(n->state, 1); lease;
         lease = state_lease_from(n->state, lease->id + 1)) {
        const struct stopwatch_start *start = stopwatch_of(n, lease);

        oldest = start && start < oldest ? start : oldest;
    }
    w->count -= (uint32_t)(oldest - w->starts);
    memmove(w->starts, oldest, w->count * sizeof *oldest);
}

static void start_all(struct node *n, raft_index index)
{
    struct stopwatches *w = &n->stopwatches;

    if (w->count == w->capacity && w->count >= STARTS_KEPT) {
        forget_unused_starts(n);
    }
    w->starts = mem_grow(w->starts, w->count, &w->capacity, sizeof *w->starts);
    w->starts[w->count++] = (struct stopwatch_start){index, w->clock};
}

static void apply_renewal_payload(struct node *n, raft_index index, struct cursor ids)
{
    while (ids.left >= sizeof(uint64_t)) {
        uint64_t id = cursor_u64(&ids);

        if (id & READING) {
            take_readings(n, id & ~READING, ids);
            return;
        }
        if (state_lease(n->state, id)) {
            timers_set(&n->stopwatches.renewed, id, index);
            timers_remove(&n->stopwatches.read, id);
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
        start_all(n, e->index);
    } else if (kind == STOPWATCH_RENEWED) {
        apply_renewal_payload(n, e->index, cursor_over(e->data->data + 1, e->data->size - 1));
    } else {
        stopwatches_clear(n);
    }
}

void stopwatches_restore(struct node *n, const struct raft_entry *e)
{
    struct stopwatches *w = &n->stopwatches;

    if (e->type == RAFT_ENTRY_NOOP && noop_kind(e) != STOPWATCH_START) {
        w->restored =
            mem_grow(w->restored, w->restored_count, &w->restored_capacity, sizeof *w->restored);
        w->restored[w->restored_count++] = (struct raft_entry){
            .index = e->index, .data = e->data ? blob_copy(e->data->data, e->data->size) : NULL};
    }
}

static void free_restored(struct stopwatches *w)
{
    for (uint32_t i = 0; i < w->restored_count; i++) {
        blob_unref(w->restored[i].data);
    }
    mem_free(w->restored);
}

/* Replays the restored no-ops that lie after the log's base and are applied. Later entries may not
 * be committed. If a snapshot or `recover` has replaced the log, renewals are missing in it. */
void stopwatches_resume(struct node *n)
{
    struct stopwatches found = n->stopwatches;

    n->stopwatches = (struct stopwatches){0};
    for (uint32_t i = 0; i < found.restored_count; i++) {
        const struct raft_entry *e = &found.restored[i];

        if (e->index > n->view_at_start.base && e->index <= state_index(n->state)) {
            stopwatches_on_noop(n, e);
        }
    }
    free_restored(&found);
}

/* Clears the stopwatches of leases that were granted or revoked, because an id may be granted
 * again. */
void stopwatches_applied(struct node *n)
{
    uint64_t id;

    for (uint32_t i = 0; (id = state_changed_lease(n->state, i)) != 0; i++) {
        timers_remove(&n->stopwatches.renewed, id);
        timers_remove(&n->stopwatches.read, id);
        stopwatches_record_renewal(n, id);
    }
}

/* Records the time of a grant or renewal. This needs an [api] port, because the leader copies its
 * replies only to members that have one. */
void stopwatches_record_renewal(struct node *n, uint64_t id)
{
    if (n->config.api_url[0] && state_lease(n->state, id)) {
        timers_set(&n->stopwatches.heard, id, n->stopwatches.clock);
    } else {
        timers_remove(&n->stopwatches.heard, id);
    }
}

void stopwatches_clear(struct node *n)
{
    struct stopwatches *w = &n->stopwatches;

    mem_free(w->starts);
    timers_clear(&w->renewed);
    timers_clear(&w->read);
    timers_clear(&w->heard);
    free_restored(w);
    *w = (struct stopwatches){.clock = w->clock};
}

bool node_lease_is_renewed(const struct node *n, const struct state_lease *lease)
{
    return !stopwatch_of(n, lease);
}

mono_ms node_lease_idle_ms(const struct node *n, const struct state_lease *lease)
{
    const struct timer *heard = timers_find(&n->stopwatches.heard, lease->id);
    const mono_ms clock = n->stopwatches.clock;

    return max_u64(heard ? clock - heard->at : 0, stopwatch_idle_ms(n, lease, clock));
}
