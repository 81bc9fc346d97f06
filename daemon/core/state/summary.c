#include "core/state/summary.h"

#include <endian.h>
#include <string.h>

#include "base/mem.h"
#include "base/minmax.h"

enum { WORDS = SUMMARY_KEY_SIZE / 8, HINT_BITS = 12, MERGES_MIN = SUMMARY_PARTS_MAX / 4 };

static_assert(WORDS == 6, "padded_key_set() and prefix_mask() are written for this size");

/* A key that is truncated or padded with zeros to SUMMARY_KEY_SIZE. Two keys keep their order, or
 * become equal. */
struct padded_key {
    uint64_t words[WORDS];
};

struct summary_part {
    struct padded_key prefix; /* zeros after `size` bytes */
    uint64_t last_change_revision;
    uint8_t prefix_size;
};

struct summary_table {
    struct summary_part parts[SUMMARY_PARTS_MAX];
    /* Guesses that save the search: the number of a part, by a hash of the first
     * `hashed_prefix_size` bytes. */
    uint16_t search_cache[1 << HINT_BITS];
    uint8_t hashed_prefix_size;
};

/* ---- Keys ---- */

/* Sets `*cut` to the key, truncated or padded with zeros. It uses overlapping copies of fixed
 * sizes, which are much cheaper than one copy of a variable size. */
static inline void padded_key_set(struct padded_key *cut, const uint8_t *key, size_t size)
{
    uint8_t *to = (uint8_t *)cut;

    *cut = (struct padded_key){0};
    size = min_u64(size, sizeof *cut);
    if (size >= 16) {
        memcpy(to, key, 16);
        memcpy(to + size / 2 - 8, key + size / 2 - 8, 16);
        memcpy(to + size - 16, key + size - 16, 16);
    } else if (size >= 8) {
        memcpy(to, key, 8);
        memcpy(to + size - 8, key + size - 8, 8);
    } else {
        memcpy(to, key, size);
    }
}

static struct padded_key make_padded_key(const uint8_t *key, size_t size)
{
    struct padded_key cut;

    padded_key_set(&cut, key, size);
    return cut;
}

/* Returns the mask that keeps the first `size` bytes of a key. */
static inline struct padded_key prefix_mask(size_t size)
{
    static const struct padded_key ones[2] = {
        {{UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX}}};
    struct padded_key mask;

    memcpy(&mask, (const uint8_t *)ones + sizeof mask - size, sizeof mask);
    return mask;
}

static uint8_t common_prefix_size(const struct padded_key *a, const struct padded_key *b)
{
    for (unsigned i = 0; i < WORDS; i++) {
        uint64_t differs = le64toh(a->words[i] ^ b->words[i]);

        if (differs) {
            return (uint8_t)(8 * i + (unsigned)__builtin_ctzll(differs) / 8);
        }
    }
    return SUMMARY_KEY_SIZE;
}

static inline bool part_covers_key(const struct summary_part *part, const struct padded_key *key)
{
    const struct padded_key mask = prefix_mask(part->prefix_size);
    uint64_t differs = 0;

#pragma GCC unroll 8
    for (size_t i = 0; i < WORDS; i++) {
        differs |= (key->words[i] & mask.words[i]) ^ part->prefix.words[i];
    }
    return differs == 0;
}

static bool padded_key_is_less(const struct padded_key *a, const struct padded_key *b)
{
    for (unsigned i = 0; i < WORDS; i++) {
        if (a->words[i] != b->words[i]) {
            return be64toh(a->words[i]) < be64toh(b->words[i]);
        }
    }
    return false;
}

/* ---- The table ---- */

static struct summary_table *table_new(void)
{
    struct summary_table *t = mem_zalloc(sizeof *t);

    t->hashed_prefix_size = SUMMARY_KEY_SIZE;
    return t;
}

void summary_done(struct change_summary *s)
{
    mem_free(s->table);
    *s = (struct change_summary){0};
}

struct change_summary summary_copy(const struct change_summary *s)
{
    return (struct change_summary){s->since_revision, s->parts_count,
                                   s->table ? mem_dup(s->table, sizeof *s->table) : NULL};
}

/* Returns the index of the part that covers the key, or else of the first part above the key. */
static uint32_t seek_part_for_key(const struct change_summary *s, const struct padded_key *key)
{
    uint32_t low = 0, high = s->parts_count;

    while (low < high) {
        uint32_t middle = (low + high) / 2;

        if (padded_key_is_less(key, &s->table->parts[middle].prefix)) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low > 0 && part_covers_key(&s->table->parts[low - 1], key) ? low - 1 : low;
}

static void merge_into_part(struct summary_part *part, const struct summary_part *next,
                            uint8_t common)
{
    part->prefix_size = (uint8_t)min_u64(common, part->prefix_size);
    part->last_change_revision = max_u64(next->last_change_revision, part->last_change_revision);
    memset((uint8_t *)&part->prefix + part->prefix_size, 0,
           sizeof part->prefix - part->prefix_size);
}

/* Merges neighbouring parts of a full table into their common prefixes. It frees at least a quarter
 * of the table, so that it is rarely needed. */
static void merge_adjacent_parts(struct change_summary *s)
{
    struct summary_table *t = s->table;
    uint8_t common[SUMMARY_PARTS_MAX]; /* length of the prefix shared with the previous part */
    uint32_t pairs[SUMMARY_KEY_SIZE + 1] = {0};

    for (uint32_t i = 1; i < SUMMARY_PARTS_MAX; i++) {
        common[i] = common_prefix_size(&t->parts[i - 1].prefix, &t->parts[i].prefix);
        pairs[common[i]]++;
    }
    t->hashed_prefix_size = SUMMARY_KEY_SIZE;
    for (uint32_t merges = 0; merges < MERGES_MIN;) {
        merges += pairs[--t->hashed_prefix_size];
    }
    s->parts_count = 1;
    for (uint32_t i = 1; i < SUMMARY_PARTS_MAX; i++) {
        if (common[i] >= t->hashed_prefix_size) {
            merge_into_part(&t->parts[s->parts_count - 1], &t->parts[i], common[i]);
        } else {
            t->parts[s->parts_count++] = t->parts[i];
        }
    }
}

/* Returns the index of the part that covers the key, and adds such a part if there is none. */
__attribute__((noinline)) static uint16_t find_or_add_part(struct change_summary *s,
                                                           const struct padded_key *key)
{
    struct summary_part *parts = s->table->parts;

    if (s->parts_count == SUMMARY_PARTS_MAX) {
        merge_adjacent_parts(s);
    }
    uint32_t at = seek_part_for_key(s, key);

    if (at == s->parts_count || !part_covers_key(&parts[at], key)) {
        memmove(&parts[at + 1], &parts[at], (s->parts_count++ - at) * sizeof *parts);
        parts[at] = (struct summary_part){.prefix = *key, .prefix_size = SUMMARY_KEY_SIZE};
    }
    return (uint16_t)at;
}

static uint16_t *search_cache_slot(struct summary_table *t, const struct padded_key *key)
{
    const struct padded_key mask = prefix_mask(t->hashed_prefix_size);
    uint64_t hash = 0;

#pragma GCC unroll 8
    for (size_t i = 0; i < WORDS; i++) {
        hash = (hash ^ (key->words[i] & mask.words[i])) * UINT64_C(0x9e3779b97f4a7c15);
    }
    return &t->search_cache[hash >> (64 - HINT_BITS)];
}

void summary_record_change(struct change_summary *s, const uint8_t *key, size_t key_size,
                           uint64_t revision)
{
    struct padded_key cut;

    padded_key_set(&cut, key, key_size);
    if (!s->table) {
        s->table = table_new();
    }
    uint16_t *hint = search_cache_slot(s->table, &cut);

    if (*hint >= s->parts_count || !part_covers_key(&s->table->parts[*hint], &cut)) {
        *hint = find_or_add_part(s, &cut);
    }
    s->table->parts[*hint].last_change_revision = revision;
}

/* Returns the index of the first part above all keys of the span. */
static uint32_t seek_part_after_span(const struct change_summary *s, const struct key_span *span)
{
    if (span_is_endless(span)) {
        return s->parts_count;
    }
    size_t size = span->end_size;
    const struct padded_key end =
        size ? make_padded_key(span->end, size) : make_padded_key(span->key, span->key_size);
    /* Otherwise a key of the span may equal the span's end after truncation. */
    bool is_excluded = size > 0 && size <= SUMMARY_KEY_SIZE && span->end[size - 1] != 0;
    uint32_t at = seek_part_for_key(s, &end);

    if (at == s->parts_count) {
        return at;
    }
    const struct summary_part *part = &s->table->parts[at];

    return at +
           (is_excluded ? padded_key_is_less(&part->prefix, &end) : part_covers_key(part, &end));
}

bool summary_is_unchanged_since(const struct change_summary *s, const struct key_span *span,
                                uint64_t revision)
{
    const struct padded_key first = make_padded_key(span->key, span->key_size);

    for (uint32_t at = seek_part_for_key(s, &first), end = seek_part_after_span(s, span); at < end;
         at++) {
        if (s->table->parts[at].last_change_revision >= revision) {
            return false;
        }
    }
    return revision >= s->since_revision;
}

/* Sorts the numbers in rising order. This is a Shell sort, because pure code may not call
 * qsort(). */
static void sort_ascending(uint64_t *numbers, uint32_t count)
{
    for (uint32_t step = 364; step > 0; step /= 3) {
        for (uint32_t i = step; i < count; i++) {
            const uint64_t number = numbers[i];
            uint32_t at = i;

            for (; at >= step && numbers[at - step] > number; at -= step) {
                numbers[at] = numbers[at - step];
            }
            numbers[at] = number;
        }
    }
}

uint32_t summary_list_revisions(const struct change_summary *s, uint64_t out[SUMMARY_PARTS_MAX])
{
    for (uint32_t i = 0; i < s->parts_count; i++) {
        out[i] = s->table->parts[i].last_change_revision;
    }
    sort_ascending(out, s->parts_count);
    return s->parts_count;
}

/* ---- As bytes ---- */

void summary_encode(const struct change_summary *s, struct buf *out)
{
    buf_put_u64(out, s->since_revision);
    buf_put_u16(out, (uint16_t)s->parts_count);
    for (uint32_t i = 0; i < s->parts_count; i++) {
        const struct summary_part *part = &s->table->parts[i];

        buf_put_u8(out, part->prefix_size);
        buf_put(out, &part->prefix, part->prefix_size);
        buf_put_u64(out, part->last_change_revision);
    }
}

static bool parts_are_in_order(const struct summary_part *before, const struct summary_part *part)
{
    return padded_key_is_less(&before->prefix, &part->prefix) &&
           !part_covers_key(before, &part->prefix);
}

struct change_summary summary_decode(struct cursor *in)
{
    struct change_summary s = {.since_revision = cursor_u64(in), .table = table_new()};
    uint16_t count = cursor_u16(in);

    in->has_overrun |= count > SUMMARY_PARTS_MAX;
    while (s.parts_count < count && !in->has_overrun) {
        uint8_t size = cursor_u8(in);
        const uint8_t *prefix = cursor_bytes(in, size);
        uint64_t revision = cursor_u64(in);
        struct summary_part *part = &s.table->parts[s.parts_count];

        in->has_overrun |= size > SUMMARY_KEY_SIZE;
        if (!in->has_overrun) {
            *part = (struct summary_part){make_padded_key(prefix, size), revision, size};
            in->has_overrun = s.parts_count++ > 0 && !parts_are_in_order(part - 1, part);
        }
    }
    return s;
}
