/* Decides how many applied entries stay in the log. They are counted in segments, and the oldest
 * segment is trimmed when the others hold enough entries. */
#include "base/minmax.h"
#include "core/node/internal.h"

enum {
    /* segments into which the kept entries are divided; more would trim more precisely */
    KEEP_SEGMENTS = 32,
    ENTRY_BYTES = 64, /* about the size of an entry on disk without its payload */
};

static struct log_segment *segment_at(struct trim *t, uint32_t number)
{
    return &t->segments[(t->head + number) & (t->capacity - 1)];
}

static void grow_segment_ring(struct trim *t)
{
    uint32_t capacity = t->capacity ? t->capacity * 2 : 2 * KEEP_SEGMENTS;
    struct log_segment *segments = mem_alloc(capacity * sizeof *segments);

    for (uint32_t i = 0; i < t->count; i++) {
        segments[i] = *segment_at(t, i);
    }
    mem_free(t->segments);
    t->segments = segments;
    t->capacity = capacity;
    t->head = 0;
}

static bool is_segment_full(const struct node *n, const struct log_segment *s)
{
    return s->entries > n->config.log_keep_entries / KEEP_SEGMENTS ||
           s->bytes > n->config.log_keep_bytes / KEEP_SEGMENTS;
}

void trim_count_applied_entry(struct node *n, const struct raft_entry *e)
{
    struct trim *t = &n->trim;
    uint64_t bytes = ENTRY_BYTES + (e->data ? e->data->size : 0);

    if (!n->config.persists_state) {
        return;
    }
    if (t->count == 0 || is_segment_full(n, segment_at(t, t->count - 1))) {
        if (t->count == t->capacity) {
            grow_segment_ring(t);
        }
        *segment_at(t, t->count++) = (struct log_segment){0};
    }
    struct log_segment *s = segment_at(t, t->count - 1);
    s->last_index = e->index;
    s->entries++;
    s->bytes += bytes;
    t->entries += 1;
    t->bytes += bytes;
}

static void subtract_segment_totals(struct trim *t, uint32_t number)
{
    const struct log_segment *s = segment_at(t, number);

    t->entries -= s->entries;
    t->bytes -= s->bytes;
}

void trim_uncount_after(struct node *n, raft_index index)
{
    struct trim *t = &n->trim;

    while (t->count > 0 && segment_at(t, t->count - 1)->last_index > index) {
        subtract_segment_totals(t, t->count - 1);
        t->count--;
    }
}

void trim_reset_counts(struct node *n)
{
    n->trim.count = 0;
    n->trim.entries = 0;
    n->trim.bytes = 0;
}

bool node_log_is_long(const struct node *n)
{
    return n->trim.bytes > n->config.log_catch_up_bytes_max ||
           (n->disk.log_limit && n->disk.log_used > n->disk.log_limit / 2);
}

/* Returns the index of the last entry that may be trimmed. */
static raft_index last_trimmable_index(const struct node *n)
{
    raft_index needed = raft_entries_needed_after(n->raft);
    raft_index after_snapshots = snapshot_send_oldest_index(n);

    needed = min_u64(needed, after_snapshots);
    return needed < n->checkpoint.index && !node_log_is_long(n) ? needed : n->checkpoint.index;
}

/* Returns true if the oldest segment is kept for a member that still lacks it. A member that
 * restarts should find its next entries, because a snapshot ends its history. */
static bool is_kept_for_lagging_member(const struct node *n, const struct log_segment *oldest)
{
    const struct raft_membership *m = raft_membership(n->raft);
    uint64_t most = n->config.log_keep_entries + n->config.log_keep_for_absent;
    struct raft_peer_view peer;

    if (n->trim.entries - oldest->entries >= most || node_log_is_long(n)) {
        return false;
    }
    for (uint32_t i = 0; i < m->members_count; i++) {
        if (raft_get_peer_view(n->raft, m->members[i].id, &peer) &&
            peer.match < oldest->last_index) {
            return true;
        }
    }
    return false;
}

/* Returns true if the oldest segment can be trimmed because the others hold enough. On a low disk
 * they always do, because deleted entries free pages for new ones. */
static bool may_trim_segment(const struct node *n, const struct log_segment *oldest)
{
    const struct trim *t = &n->trim;

    return n->disk.space.low || t->bytes - oldest->bytes >= n->config.log_keep_bytes ||
           (t->entries - oldest->entries >= n->config.log_keep_entries &&
            !is_kept_for_lagging_member(n, oldest));
}

static void drop_oldest_segment(struct trim *t)
{
    subtract_segment_totals(t, 0);
    t->head = (t->head + 1) & (t->capacity - 1);
    t->count--;
}

void node_report_damaged_entry(struct node *n, raft_index index)
{
    n->trim.damaged_index = max_u64(index, n->trim.damaged_index);
}

static void trim_damaged(struct node *n)
{
    struct trim *t = &n->trim;
    const struct raft_view view = core_view(n);
    const raft_index to = n->checkpoint.index;

    if (to < t->damaged_index || to > min_u64(view.commit, view.durable_index)) {
        return;
    }
    while (t->count > 0 && segment_at(t, 0)->last_index <= to) {
        drop_oldest_segment(t);
    }
    t->damaged_index = 0;
    raft_trim_at_once(n->raft, to);
}

void trim_turn(struct node *n)
{
    struct trim *t = &n->trim;
    raft_index to = 0;
    raft_index most = t->count > 0 ? last_trimmable_index(n) : 0;

    while (t->count > 0) {
        const struct log_segment *s = segment_at(t, 0);
        if (!may_trim_segment(n, s) || s->last_index > most) {
            break;
        }
        to = s->last_index;
        drop_oldest_segment(t);
    }
    if (to) {
        raft_trim(n->raft, to);
    }
    if (t->damaged_index) {
        trim_damaged(n);
    }
}

void trim_free(struct node *n)
{
    mem_free(n->trim.segments);
}
