#include "core/state/history.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/minmax.h"

enum { PREFETCH_AHEAD = 4, UNSELECTED_MAX = 1 << 20 };

/* Returns the bytes that a change counts against the history's limit. `after` is not counted,
 * because it is in the map, or is the `before` of a later change. */
static uint64_t change_cost(const struct change *change)
{
    return STATE_CHANGE_COST + kv_cost(change->before);
}

const struct change *history_at(const struct history *h, uint64_t number)
{
    rd_assert(number >= h->first && number < h->end);
    return &h->ring[number & (h->capacity - 1)];
}

static void drop_first(struct history *h)
{
    const struct change *change = history_at(h, h->first);

    /* Prefetch, because the oldest values left the processor's cache long ago. */
    if (h->end - h->first > PREFETCH_AHEAD) {
        kv_prefetch(history_at(h, h->first + PREFETCH_AHEAD)->before);
        kv_prefetch(history_at(h, h->first + PREFETCH_AHEAD)->after);
    }
    h->bytes -= change_cost(change);
    h->bytes_since_selection += change_cost(change);
    remains_add(&h->remains, change);
    h->first++;
}

void history_reset(struct history *h, uint64_t revision)
{
    while (h->first < h->end) {
        change_done(history_at(h, h->first));
        h->first++;
    }
    remains_done(&h->remains);
    mem_free(h->ring);
    *h = (struct history){
        .oldest = revision, .newest = revision, .dropped = h->dropped, .earlier = h->earlier};
    history_set_summary(h, (struct summary){.since = revision});
}

void history_set_summary(struct history *h, struct summary summary)
{
    summary_done(&h->dropped);
    summary_done(&h->earlier);
    h->dropped = summary;
    h->earlier = summary_copy(&summary);
    h->summarized_end = h->first;
}

static void grow(struct history *h)
{
    uint64_t capacity = h->capacity ? 2 * h->capacity : 16;
    struct change *ring = mem_alloc(capacity * sizeof *ring);

    for (uint64_t i = h->first; i < h->end; i++) {
        ring[i & (capacity - 1)] = *history_at(h, i);
    }
    mem_free(h->ring);
    h->ring = ring;
    h->capacity = capacity;
}

void history_add(struct history *h, const struct change *change)
{
    for (; h->summarized_end < h->end && change->revision > h->newest; h->summarized_end++) {
        change_summarize(history_at(h, h->summarized_end), &h->earlier);
    }
    if (h->end - h->first == h->capacity) {
        grow(h);
    }
    h->ring[h->end++ & (h->capacity - 1)] = *change;
    h->bytes += change_cost(change);
    h->newest = change->revision;
}

void history_drop_before(struct history *h, uint64_t revision)
{
    rd_assert(revision <= h->newest);
    h->oldest = max_u64(revision, h->oldest);
    while (h->first < h->end && history_at(h, h->first)->revision < h->oldest) {
        change_summarize(history_at(h, h->first), &h->dropped);
        drop_first(h);
    }
    if (h->bytes_since_selection > UNSELECTED_MAX) {
        const struct remains selected = history_remains(h, &h->dropped, h->oldest);

        remains_done(&h->remains);
        h->remains = selected;
        h->bytes_since_selection = 0;
    }
}

void history_trim(struct history *h, uint64_t bytes_max)
{
    while (h->bytes > bytes_max && history_at(h, h->first)->revision < h->newest) {
        history_drop_before(h, history_at(h, h->first)->revision + 1);
    }
}

uint32_t history_free_some(struct history *h, uint32_t count)
{
    count = (uint32_t)min_u64(count, h->end - h->first);
    h->oldest = h->newest ? h->newest + 1 : 0;
    remains_done(&h->remains);
    for (uint32_t i = 0; i < count; i++, h->first++) {
        h->bytes -= change_cost(history_at(h, h->first));
        change_done(history_at(h, h->first));
    }
    return count;
}

uint64_t history_seek(const struct history *h, uint64_t revision)
{
    uint64_t low = h->first, high = h->end;

    while (low < high) {
        uint64_t middle = low + (high - low) / 2;

        if (history_at(h, middle)->revision < revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* ---- Selecting the remains ---- */

/* Few watches need a previous value, so previous values are dropped before whole revisions are. */
enum { VALUE_WEIGHT = 8 };

struct dropped_revision {
    uint64_t revision;
    uint64_t first;        /* the number of its first change, in the history or in its remains */
    uint32_t count;        /* its changes; 0 if it is missing or has too many */
    uint32_t keys, values; /* bytes without the previous values, and bytes of the previous values */
};

/* Returns the change with index `number` within the revision `c`, or NULL after its last change. */
static const struct change *change_of(const struct history *h, const struct dropped_revision *c,
                                      uint32_t number)
{
    const uint64_t at = c->first + number;
    const bool has_left = c->revision < h->oldest;

    if (at >= (has_left ? h->remains.count : h->end)) {
        return NULL;
    }
    const struct change *change = has_left ? &h->remains.changes[at] : history_at(h, at);

    return change->revision == c->revision ? change : NULL;
}

static struct dropped_revision dropped_revision_of(const struct history *h, uint64_t revision)
{
    struct dropped_revision c = {.revision = revision,
                                 .first = revision < h->oldest ? remains_seek(&h->remains, revision)
                                                               : history_seek(h, revision)};

    for (const struct change *change; (change = change_of(h, &c, c.count)) != NULL; c.count++) {
        if (c.count == REMAINS_CHANGES_MAX) {
            return (struct dropped_revision){0};
        }
        c.keys += (uint32_t)STATE_CHANGE_COST + change_key(change)->key_size;
        c.values += change->before ? change->before->value_size : 0;
    }
    return c;
}

/* Returns how many bytes of the revision `c` are kept if each revision may use `share` bytes: all,
 * all but the previous values, or none. */
static uint32_t bytes_kept(const struct dropped_revision *c, uint32_t share)
{
    return c->keys > share ? 0 : c->keys + (c->values <= share / VALUE_WEIGHT ? c->values : 0);
}

static uint32_t share_of_each(const struct dropped_revision *all, uint32_t count)
{
    for (uint32_t share = VALUE_WEIGHT * REMAINS_BYTES_MAX;; share -= share / 4) {
        uint64_t bytes = 0;

        for (uint32_t i = 0; i < count; i++) {
            bytes += bytes_kept(&all[i], share);
        }
        if (bytes <= REMAINS_BYTES_MAX) {
            return share;
        }
    }
}

static bool is_replaced(const struct change *change, const struct summary *summary)
{
    const struct span key = {.key = change->after->key, .key_size = change->after->key_size};

    return !summary_is_unchanged_since(summary, &key, change->revision + 1);
}

static struct kv_item *keep_version(struct kv_item *item, bool is_kept)
{
    return is_kept || !item || item->version == 0
               ? kv_ref(item)
               : change_unknown_version(item->key, item->key_size);
}

/* Adds the changes of revision `c` to the remains, with their previous values if `bytes` covers
 * them. A new version is kept only while the state or the history also has it: until then it costs
 * no memory, and afterwards no watch can use it. If the revision has only one change, the summary
 * names that change, so no search is needed. */
static void keep_revision(struct remains *r, const struct history *h, const struct summary *summary,
                          const struct dropped_revision *c, uint32_t bytes)
{
    for (uint32_t i = 0; i < c->count && bytes > 0; i++) {
        const struct change *change = change_of(h, c, i);
        const bool is_stale = c->count > 1 && change->after && is_replaced(change, summary);

        remains_add(r, &(struct change){c->revision,
                                        keep_version(change->before, bytes == c->keys + c->values),
                                        keep_version(change->after, !is_stale)});
    }
}

struct remains history_remains(const struct history *h, const struct summary *summary,
                               uint64_t oldest)
{
    uint64_t revisions[SUMMARY_PARTS_MAX];
    const uint32_t named = summary_revisions(summary, revisions);
    struct dropped_revision *all = mem_alloc(SUMMARY_PARTS_MAX * sizeof *all);
    struct remains r = {0};
    uint32_t count = 0;

    for (uint32_t i = 0; i < named && revisions[i] < oldest; i++) {
        if (revisions[i] >= h->compacted && (i == 0 || revisions[i] != revisions[i - 1])) {
            all[count++] = dropped_revision_of(h, revisions[i]);
        }
    }
    const uint32_t share = share_of_each(all, count);

    for (uint32_t i = 0; i < count; i++) {
        keep_revision(&r, h, summary, &all[i], bytes_kept(&all[i], share));
    }
    mem_free(all);
    return r;
}
