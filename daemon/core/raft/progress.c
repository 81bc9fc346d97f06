/* What the leader knows of one follower, with the window of unacknowledged messages. */
#include <string.h>

#include "core/raft/internal.h"

void progress_init(struct progress *p, const struct raft_member *m, raft_index next,
                   uint32_t window_capacity, mono_ms now)
{
    *p = (struct progress){
        .id = m->id,
        .member_session = m->added_at_index,
        .state = PROGRESS_PROBE,
        .next = next,
        .probe_prev_index = next - 1,
        .progressed_at = now,
        /* the first round covers the entries before the first one to be sent */
        .catch_up_end_index = next - 1,
        .catch_up_began_at = now,
        .inflight_window = mem_alloc(window_capacity * sizeof *p->inflight_window),
    };
    memcpy(p->address, m->address, sizeof p->address);
}

void progress_done(struct progress *p)
{
    mem_free(p->inflight_window);
}

bool progress_is_responsive(const struct progress *p)
{
    return p->last_reply_at && p->ack_seq >= p->link_down_seq;
}

bool progress_heard_within(const struct progress *p, mono_ms ms, mono_ms now)
{
    return progress_is_responsive(p) && now < p->last_reply_at + ms;
}

static void window_clear(struct progress *p)
{
    p->window_count = 0;
    p->window_bytes = 0;
}

void progress_probe_from(struct progress *p, raft_index next)
{
    p->state = PROGRESS_PROBE;
    p->next = next;
    p->probe_prev_index = next - 1;
    p->snapshot_index = 0;
    window_clear(p);
}

void progress_start_probing(struct progress *p)
{
    /* A running probe continues where it was, because `match` is 0 until the follower has answered
     * this leader. */
    progress_probe_from(p, (p->state == PROGRESS_PROBE ? p->probe_prev_index : p->match) + 1);
}

void progress_set_needs_snapshot(struct progress *p)
{
    progress_probe_from(p, p->match + 1);
    p->state = PROGRESS_SNAPSHOT;
}

void progress_record_sent(struct progress *p, raft_index last, uint32_t bytes, uint32_t capacity,
                          mono_ms now)
{
    rd_assert(p->window_count < capacity);
    if (p->window_count == 0) {
        p->progressed_at = now; /* silence counts from now, because nothing was sent before */
    }
    p->inflight_window[(p->window_head + p->window_count) % capacity] =
        (struct inflight_append){.last_index = last, .bytes = bytes};
    p->window_count++;
    p->window_bytes += bytes;
    p->next = last + 1;
}

bool progress_record_ack(struct progress *p, raft_index index, uint32_t capacity, mono_ms now)
{
    bool moved = index > p->match;

    if (moved) {
        p->match = index;
        p->progressed_at = now;
    }
    while (p->window_count && p->inflight_window[p->window_head].last_index <= index) {
        p->window_bytes -= p->inflight_window[p->window_head].bytes;
        p->window_head = (p->window_head + 1) % capacity;
        p->window_count--;
    }
    /* Only an answer that reaches the entry before the probe proves that the logs agree there.
     * The answer to a heartbeat, which refers to `match`, proves less. */
    if (p->state == PROGRESS_PROBE && index >= p->probe_prev_index) {
        p->state = PROGRESS_REPLICATE;
        p->progressed_at = now;
    }
    if (p->next <= p->match) {
        p->next = p->match + 1;
    }
    return moved;
}

void progress_advance_catch_up(struct progress *p, raft_index last, mono_ms now)
{
    if (p->match >= p->catch_up_end_index) {
        /* The first round includes what the follower had before, so it says nothing about its
         * speed. */
        p->last_catch_up_entries = p->caught_up_as_of ? p->match - p->catch_up_start_index : 0;
        p->last_catch_up_ms = now - p->catch_up_began_at;
        p->caught_up_as_of = p->catch_up_began_at;
        p->catch_up_start_index = p->match;
        p->catch_up_began_at = now;
        p->catch_up_end_index = last;
    }
}
