#include "core/state/history.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/minmax.h"

enum { PREFETCH_AHEAD = 4, UNSELECTED_MAX = 1 << 20 };

/* Returns the bytes that a change counts against the history's limit. `after` is not counted,
 * because it is in the map, or is the `before` of a later change. */
static uint64_t change_cost_bytes(const struct change *change)
{
    return STATE_CHANGE_COST + kv_quota_bytes(change->before);
}

const struct change *history_change_at(const struct history *h, uint64_t number)
{
    rd_assert(number >= h->first_change && number < h->end_change);
    return &h->ring[number & (h->capacity - 1)];
}

static void drop_oldest_change(struct history *h)
{
    const struct change *change = history_change_at(h, h->first_change);

    /* Prefetch, because the oldest values left the processor's cache long ago. */
    if (h->end_change - h->first_change > PREFETCH_AHEAD) {
        kv_prefetch(history_change_at(h, h->first_change + PREFETCH_AHEAD)->before);
        kv_prefetch(history_change_at(h, h->first_change + PREFETCH_AHEAD)->after);
    }
    h->bytes -= change_cost_bytes(change);
    h->bytes_since_pruning += change_cost_bytes(change);
    remains_add_change(&h->kept_old_revisions, change);
    h->first_change++;
}

void history_reset(struct history *h, uint64_t revision)
{
    while (h->first_change < h->end_change) {
        change_done(history_change_at(h, h->first_change));
        h->first_change++;
    }
    remains_done(&h->kept_old_revisions);
    mem_free(h->ring);
    *h = (struct history){.oldest_revision = revision,
                          .newest_revision = revision,
                          .dropped_key_ranges = h->dropped_key_ranges,
                          .earlier_key_ranges = h->earlier_key_ranges};
    history_set_summary(h, (struct change_summary){.since_revision = revision});
}

void history_set_summary(struct history *h, struct change_summary summary)
{
    summary_done(&h->dropped_key_ranges);
    summary_done(&h->earlier_key_ranges);
    h->dropped_key_ranges = summary;
    h->earlier_key_ranges = summary_copy(&summary);
    h->first_unsummarized = h->first_change;
}

static void grow_ring(struct history *h)
{
    uint64_t capacity = h->capacity ? 2 * h->capacity : 16;
    struct change *ring = mem_alloc(capacity * sizeof *ring);

    for (uint64_t i = h->first_change; i < h->end_change; i++) {
        ring[i & (capacity - 1)] = *history_change_at(h, i);
    }
    mem_free(h->ring);
    h->ring = ring;
    h->capacity = capacity;
}

void history_add(struct history *h, const struct change *change)
{
    for (; h->first_unsummarized < h->end_change && change->revision > h->newest_revision;
         h->first_unsummarized++) {
        change_summarize(history_change_at(h, h->first_unsummarized), &h->earlier_key_ranges);
    }
    if (h->end_change - h->first_change == h->capacity) {
        grow_ring(h);
    }
    h->ring[h->end_change++ & (h->capacity - 1)] = *change;
    h->bytes += change_cost_bytes(change);
    h->newest_revision = change->revision;
}

void history_drop_before(struct history *h, uint64_t revision)
{
    rd_assert(revision <= h->newest_revision);
    h->oldest_revision = max_u64(revision, h->oldest_revision);
    while (h->first_change < h->end_change &&
           history_change_at(h, h->first_change)->revision < h->oldest_revision) {
        change_summarize(history_change_at(h, h->first_change), &h->dropped_key_ranges);
        drop_oldest_change(h);
    }
    if (h->bytes_since_pruning > UNSELECTED_MAX) {
        const struct kept_revisions selected =
            history_select_remains(h, &h->dropped_key_ranges, h->oldest_revision);

        remains_done(&h->kept_old_revisions);
        h->kept_old_revisions = selected;
        h->bytes_since_pruning = 0;
    }
}

void history_trim(struct history *h, uint64_t bytes_max)
{
    while (h->bytes > bytes_max &&
           history_change_at(h, h->first_change)->revision < h->newest_revision) {
        history_drop_before(h, history_change_at(h, h->first_change)->revision + 1);
    }
}

uint32_t history_free_some(struct history *h, uint32_t count)
{
    count = (uint32_t)min_u64(count, h->end_change - h->first_change);
    h->oldest_revision = h->newest_revision ? h->newest_revision + 1 : 0;
    remains_done(&h->kept_old_revisions);
    for (uint32_t i = 0; i < count; i++, h->first_change++) {
        h->bytes -= change_cost_bytes(history_change_at(h, h->first_change));
        change_done(history_change_at(h, h->first_change));
    }
    return count;
}

uint64_t history_seek_revision(const struct history *h, uint64_t revision)
{
    uint64_t low = h->first_change, high = h->end_change;

    while (low < high) {
        uint64_t middle = low + (high - low) / 2;

        if (history_change_at(h, middle)->revision < revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct change_summary history_summarize_before(const struct history *h, uint64_t revision)
{
    struct change_summary summary = summary_copy(&h->dropped_key_ranges);

    for (uint64_t i = h->first_change, end = history_seek_revision(h, revision); i < end; i++) {
        change_summarize(history_change_at(h, i), &summary);
    }
    return summary;
}

/* ---- Selecting the remains ---- */

/* Few watches need a previous value, so previous values are dropped before whole revisions are. */
enum { VALUE_WEIGHT = 8 };

struct dropped_revision {
    uint64_t revision;
    uint64_t first_change;  /* the number of its first change, in the history or in its remains */
    uint32_t changes_count; /* its changes; 0 if it is missing or has too many */
    uint32_t key_bytes,
        old_value_bytes; /* bytes without the previous values, and bytes of the previous values */
};

/* Returns the change with index `number` within the revision `c`, or NULL after its last change. */
static const struct change *change_in_revision(const struct history *h,
                                               const struct dropped_revision *c, uint32_t number)
{
    const uint64_t at = c->first_change + number;
    const bool has_left = c->revision < h->oldest_revision;

    if (at >= (has_left ? h->kept_old_revisions.count : h->end_change)) {
        return NULL;
    }
    const struct change *change =
        has_left ? &h->kept_old_revisions.changes[at] : history_change_at(h, at);

    return change->revision == c->revision ? change : NULL;
}

static struct dropped_revision measure_dropped_revision(const struct history *h, uint64_t revision)
{
    struct dropped_revision c = {.revision = revision,
                                 .first_change =
                                     revision < h->oldest_revision
                                         ? remains_seek_revision(&h->kept_old_revisions, revision)
                                         : history_seek_revision(h, revision)};

    for (const struct change *change; (change = change_in_revision(h, &c, c.changes_count)) != NULL;
         c.changes_count++) {
        if (c.changes_count == REMAINS_CHANGES_MAX) {
            return (struct dropped_revision){0};
        }
        c.key_bytes += (uint32_t)STATE_CHANGE_COST + change_key_item(change)->key_size;
        c.old_value_bytes += change->before ? change->before->value_size : 0;
    }
    return c;
}

/* Returns how many bytes of the revision `c` are kept if each revision may use `share` bytes: all,
 * all but the previous values, or none. */
static uint32_t revision_bytes_to_keep(const struct dropped_revision *c, uint32_t share)
{
    return c->key_bytes > share
               ? 0
               : c->key_bytes +
                     (c->old_value_bytes <= share / VALUE_WEIGHT ? c->old_value_bytes : 0);
}

static uint32_t byte_budget_per_revision(const struct dropped_revision *all, uint32_t count)
{
    for (uint32_t share = VALUE_WEIGHT * REMAINS_BYTES_MAX;; share -= share / 4) {
        uint64_t bytes = 0;

        for (uint32_t i = 0; i < count; i++) {
            bytes += revision_bytes_to_keep(&all[i], share);
        }
        if (bytes <= REMAINS_BYTES_MAX) {
            return share;
        }
    }
}

static bool is_key_changed_later(const struct change *change, const struct change_summary *summary)
{
    const struct key_span key = {.key = change->after->key, .key_size = change->after->key_size};

    return !summary_is_unchanged_since(summary, &key, change->revision + 1);
}

static struct kv_item *ref_item_or_key_only(struct kv_item *item, bool is_kept)
{
    return is_kept || !item || item->version == 0
               ? kv_ref(item)
               : change_new_key_only_item(item->key, item->key_size);
}

/* Adds the changes of revision `c` to the remains, with their previous values if `bytes` covers
 * them. A new version is kept only while the state or the history also has it: until then it costs
 * no memory, and afterwards no watch can use it. If the revision has only one change, the summary
 * names that change, so no search is needed. */
static void add_revision_to_remains(struct kept_revisions *r, const struct history *h,
                                    const struct change_summary *summary,
                                    const struct dropped_revision *c, uint32_t bytes)
{
    for (uint32_t i = 0; i < c->changes_count && bytes > 0; i++) {
        const struct change *change = change_in_revision(h, c, i);
        const bool is_stale =
            c->changes_count > 1 && change->after && is_key_changed_later(change, summary);

        remains_add_change(
            r, &(struct change){
                   c->revision,
                   ref_item_or_key_only(change->before, bytes == c->key_bytes + c->old_value_bytes),
                   ref_item_or_key_only(change->after, !is_stale)});
    }
}

struct kept_revisions history_select_remains(const struct history *h,
                                             const struct change_summary *summary, uint64_t oldest)
{
    uint64_t revisions[SUMMARY_PARTS_MAX];
    const uint32_t named = summary_list_revisions(summary, revisions);
    struct dropped_revision *all = mem_alloc(SUMMARY_PARTS_MAX * sizeof *all);
    struct kept_revisions r = {0};
    uint32_t count = 0;

    for (uint32_t i = 0; i < named && revisions[i] < oldest; i++) {
        if (revisions[i] >= h->compacted_revision && (i == 0 || revisions[i] != revisions[i - 1])) {
            all[count++] = measure_dropped_revision(h, revisions[i]);
        }
    }
    const uint32_t share = byte_budget_per_revision(all, count);

    for (uint32_t i = 0; i < count; i++) {
        add_revision_to_remains(&r, h, summary, &all[i], revision_bytes_to_keep(&all[i], share));
    }
    mem_free(all);
    return r;
}
