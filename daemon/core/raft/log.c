/* The log in memory: its base, the newest entries in a ring, and the terms of all entries as
 * runs. */
#include <string.h>

#include "base/crc.h"
#include "base/minmax.h"
#include "core/raft/internal.h"

/* Memory per entry in addition to its payload: ring slot, reference count, allocator. */
enum { ENTRY_COST = 64 };

uint32_t entry_size(const struct raft_entry *entry)
{
    return entry->data ? entry->data->size : 0;
}

uint64_t raft_next_chain_hash(uint64_t chain_before, const struct raft_entry *entry)
{
    uint64_t h = hash64_mix(chain_before, entry->index);

    h = hash64_mix(h, entry->term);
    h = hash64_mix(h, (uint64_t)entry->type);
    return entry->data ? hash64(h, entry->data->data, entry->data->size) : hash64(h, NULL, 0);
}

void rlog_init(struct rlog *l, raft_load_cb *load, void *load_arg)
{
    *l = (struct rlog){.load_entries = load, .load_arg = load_arg};
}

static struct raft_entry *ring_at(const struct rlog *l, uint32_t position)
{
    return &l->cached_entries[(l->ring_head + position) & (l->ring_capacity - 1)];
}

static raft_index first_cached_index(const struct rlog *l)
{
    return l->last - l->cached_count + 1;
}

void rlog_done(struct rlog *l)
{
    for (uint32_t i = 0; i < l->cached_count; i++) {
        blob_unref(ring_at(l, i)->data);
    }
    mem_free(l->cached_entries);
    mem_free(l->term_ranges);
    blob_unref(l->base.membership);
}

/* Returns the position in `term_ranges` of the run that contains `index`, which must be in the
 * log. */
static uint32_t find_term_range(const struct rlog *l, raft_index index)
{
    uint32_t low = 0;
    uint32_t high = l->ranges_count;

    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        if (l->term_ranges[middle].first_index <= index) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

raft_term rlog_term(const struct rlog *l, raft_index index)
{
    rd_assert(index == 0 || (index >= l->base.index && index <= l->last));
    if (index == 0 || index == l->base.index) {
        return index == 0 ? 0 : l->base.term;
    }
    return l->term_ranges[find_term_range(l, index)].term;
}

/* Returns the term of the last entry, or the term of the base if the log is empty (trap 29). */
raft_term rlog_last_term(const struct rlog *l)
{
    return l->ranges_count ? l->term_ranges[l->ranges_count - 1].term : l->base.term;
}

bool rlog_has_entry(const struct rlog *l, raft_index index, raft_term term)
{
    return index >= l->base.index && index <= l->last && rlog_term(l, index) == term;
}

uint64_t rlog_chain_hash_at(const struct rlog *l, raft_index index)
{
    rd_assert(index == 0 || (index >= l->base.index && index <= l->last));
    if (index == 0 || index == l->base.index) {
        return index == 0 ? 0 : l->base.chain_hash;
    }
    if (index == l->last) {
        return l->last_chain_hash;
    }
    if (index >= first_cached_index(l)) {
        return ring_at(l, (uint32_t)(index - first_cached_index(l)))->chain_hash;
    }
    struct raft_entry entry;
    uint32_t got = l->load_entries(l->load_arg, index, 1, 0, &entry);
    rd_assert(got == 1 && entry.index == index);
    blob_unref(entry.data);
    return entry.chain_hash;
}

static void ring_grow(struct rlog *l)
{
    uint32_t capacity = l->ring_capacity ? l->ring_capacity * 2 : 64;
    struct raft_entry *ring = mem_alloc(capacity * sizeof *ring);

    for (uint32_t i = 0; i < l->cached_count; i++) {
        ring[i] = *ring_at(l, i);
    }
    mem_free(l->cached_entries);
    l->cached_entries = ring;
    l->ring_capacity = capacity;
    l->ring_head = 0;
}

static void append_term_range(struct rlog *l, raft_term term, raft_index first)
{
    l->term_ranges =
        mem_grow(l->term_ranges, l->ranges_count, &l->ranges_capacity, sizeof *l->term_ranges);
    l->term_ranges[l->ranges_count++] = (struct term_range){.term = term, .first_index = first};
}

void rlog_append(struct rlog *l, const struct raft_entry *entry)
{
    rd_assert(entry->index == l->last + 1);
    rd_assert(entry->term >= rlog_last_term(l) && entry->term > 0);
    if (l->cached_count == l->ring_capacity) {
        ring_grow(l);
    }
    struct raft_entry kept = *entry;
    kept.data = blob_ref(entry->data);
    kept.chain_hash = raft_next_chain_hash(l->last_chain_hash, entry);
    if (l->ranges_count == 0 || entry->term != rlog_last_term(l)) {
        append_term_range(l, entry->term, entry->index);
    }
    *ring_at(l, l->cached_count) = kept;
    l->cached_count++;
    l->cached_bytes += entry_size(entry) + ENTRY_COST;
    l->last = entry->index;
    l->last_chain_hash = kept.chain_hash;
}

void rlog_truncate(struct rlog *l, raft_index from)
{
    rd_assert(from > l->base.index && from <= l->last);
    uint64_t chain = rlog_chain_hash_at(l, from - 1);

    while (l->cached_count > 0 && l->last >= from) {
        struct raft_entry *e = ring_at(l, --l->cached_count);
        l->cached_bytes -= entry_size(e) + ENTRY_COST;
        blob_unref(e->data);
        l->last--;
    }
    l->last = from - 1;
    l->last_chain_hash = chain;
    while (l->ranges_count && l->term_ranges[l->ranges_count - 1].first_index >= from) {
        l->ranges_count--;
    }
}

static void evict_oldest_cached_entry(struct rlog *l)
{
    struct raft_entry *e = ring_at(l, 0);

    l->cached_bytes -= entry_size(e) + ENTRY_COST;
    blob_unref(e->data);
    l->ring_head = (l->ring_head + 1) & (l->ring_capacity - 1);
    l->cached_count--;
}

void rlog_evict(struct rlog *l, raft_index durable, uint64_t bytes_max)
{
    while (l->cached_count > 0 && l->cached_bytes > bytes_max && first_cached_index(l) <= durable) {
        evict_oldest_cached_entry(l);
    }
}

static void set_log_base(struct rlog *l, const struct raft_log_point *base)
{
    struct blob *before = l->base.membership;

    l->base = *base;
    (void)blob_ref(l->base.membership);
    blob_unref(before);
}

void rlog_trim(struct rlog *l, const struct raft_log_point *base)
{
    uint32_t gone = 0;

    rd_assert(base->index > l->base.index && base->index <= l->last);
    while (l->cached_count > 0 && first_cached_index(l) <= base->index) {
        evict_oldest_cached_entry(l);
    }
    while (gone < l->ranges_count &&
           (gone + 1 < l->ranges_count ? l->term_ranges[gone + 1].first_index - 1 : l->last) <=
               base->index) {
        gone++;
    }
    l->ranges_count -= gone;
    memmove(l->term_ranges, l->term_ranges + gone, l->ranges_count * sizeof *l->term_ranges);
    set_log_base(l, base);
}

void rlog_reset(struct rlog *l, const struct raft_log_point *base)
{
    while (l->cached_count > 0) {
        evict_oldest_cached_entry(l);
    }
    l->ranges_count = 0;
    l->last = base->index;
    l->last_chain_hash = base->chain_hash;
    set_log_base(l, base);
}

uint32_t rlog_read(const struct rlog *l, raft_index first, uint32_t count_max, uint64_t bytes_max,
                   struct raft_entry *out)
{
    rd_assert(first > l->base.index && first <= l->last && count_max > 0);
    if (first < first_cached_index(l)) {
        raft_index missing = first_cached_index(l) - first;
        uint32_t count = (uint32_t)min_u64(missing, count_max);
        uint32_t got = l->load_entries(l->load_arg, first, count, bytes_max, out);
        rd_assert(got > 0 && got <= count && out[0].index == first);
        return got;
    }
    uint32_t count = 0;
    uint64_t bytes = 0;
    for (raft_index i = first; i <= l->last && count < count_max; i++) {
        const struct raft_entry *e = ring_at(l, (uint32_t)(i - first_cached_index(l)));
        if (count > 0 && bytes + entry_size(e) > bytes_max) {
            break;
        }
        bytes += entry_size(e);
        out[count] = *e;
        out[count].data = blob_ref(e->data);
        count++;
    }
    return count;
}

raft_index rlog_last_possible_match(const struct rlog *l, raft_index index, raft_term term)
{
    raft_index i = min_u64(index, l->last);

    while (i > l->base.index) {
        const struct term_range *run = &l->term_ranges[find_term_range(l, i)];
        if (run->term <= term) {
            return i;
        }
        i = run->first_index > l->base.index ? run->first_index - 1 : l->base.index;
    }
    return i;
}
