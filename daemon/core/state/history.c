#include "core/state/history.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/minmax.h"

enum { PREFETCH_AHEAD = 4, UNSELECTED_MAX = 1 << 20 };

const struct kv_item *change_key(const struct change *change)
{
    return change->after ? change->after : change->before;
}

struct kv_item *change_unknown(const uint8_t *key, uint16_t key_size)
{
    return kv_item_new(&(struct state_kv){.key = key, .key_size = key_size});
}

void change_summarize(const struct change *change, struct summary *summary)
{
    const struct kv_item *item = change_key(change);

    summary_note(summary, item->key, item->key_size, change->revision);
}

void change_done(const struct change *change)
{
    kv_unref(change->before);
    kv_unref(change->after);
}

/* `after` costs nothing here: it is in the map, or it is the `before` of a later change. */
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

    /* The oldest values have left the processor's cache long ago. */
    if (h->end - h->first > PREFETCH_AHEAD) {
        kv_prefetch(history_at(h, h->first + PREFETCH_AHEAD)->before);
        kv_prefetch(history_at(h, h->first + PREFETCH_AHEAD)->after);
    }
    h->bytes -= change_cost(change);
    h->unselected += change_cost(change);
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
    h->noted = h->first;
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
    for (; h->noted < h->end && change->revision > h->newest; h->noted++) {
        change_summarize(history_at(h, h->noted), &h->earlier);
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
    if (h->unselected > UNSELECTED_MAX) {
        const struct remains selected = remains_select(h, &h->dropped, h->oldest);

        remains_done(&h->remains);
        h->remains = selected;
        h->unselected = 0;
    }
}

void history_trim(struct history *h, uint64_t bytes_max)
{
    while (h->bytes > bytes_max && history_at(h, h->first)->revision < h->newest) {
        history_drop_before(h, history_at(h, h->first)->revision + 1);
    }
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
