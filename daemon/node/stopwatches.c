#include <string.h>

#include "node/internal.h"

enum { STARTS_KEPT = 256 }; /* without a search through all leases */

/* A pause does not count, as in leases.c. Nor does a term whose leader has committed nothing. */
void stopwatches_begin(struct node *n, mono_ms gap)
{
    mono_ms timeout = n->config.raft.election_timeout_ms;
    struct raft_view view;

    if (n->stopwatches.count == 0 || gap == 0 || gap > timeout) {
        return;
    }
    raft_view_get(n->raft, &view);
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

static void clear_renewed(struct node *n, raft_index index, struct cursor ids)
{
    while (ids.left >= sizeof(uint64_t)) {
        uint64_t id = cursor_u64(&ids);

        if (state_lease(n->state, id)) {
            timers_set(&n->stopwatches.renewed, id, index);
        }
    }
}

void stopwatches_on_noop(struct node *n, const struct raft_entry *e)
{
    uint8_t note = e->data && e->data->size > 0 ? e->data->data[0] : 0;

    if (note == STOPWATCH_START) {
        start_all(n, e->index);
    } else if (note == STOPWATCH_RENEWED) {
        clear_renewed(n, e->index, cursor_over(e->data->data + 1, e->data->size - 1));
    } else {
        stopwatches_clear(n);
    }
}

/* The id may be granted again. */
void stopwatches_applied(struct node *n)
{
    uint64_t id;

    for (uint32_t i = 0; (id = state_changed_lease(n->state, i)) != 0; i++) {
        timers_remove(&n->stopwatches.renewed, id);
    }
}

void stopwatches_clear(struct node *n)
{
    struct stopwatches *w = &n->stopwatches;

    mem_free(w->starts);
    timers_clear(&w->renewed);
    *w = (struct stopwatches){.clock = w->clock};
}
