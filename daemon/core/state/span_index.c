/* A search begins at the last range that does not begin after the key, and goes backwards. If a
 * range ends before the key, the search skips all ranges that end no later. Rows are numbered from
 * 1, and 0 is none. */
#include "core/state/span_index.h"

#include <string.h>

#include "base/crc.h"
#include "base/mem.h"
#include "base/minmax.h"

struct span_row {
    struct span *span;
    uint32_t hash;
    uint32_t wider; /* the nearest row before this one that ends later */
};

void span_index_done(struct span_index *index)
{
    mem_free(index->keys.rows);
    mem_free(index->ranges.rows);
}

static int by_end(const struct span *a, const struct span *b)
{
    int endless = span_is_endless(a) - span_is_endless(b);

    return endless ? endless : key_compare(a->end, a->end_size, b->end, b->end_size);
}

static int by_key(const struct span *a, const struct span *b)
{
    int order = key_compare(a->key, a->key_size, b->key, b->key_size);

    return order ? order : by_end(a, b);
}

static struct span_list *list_of(struct span_index *index, const struct span *span)
{
    return span->end_size ? &index->ranges : &index->keys;
}

/* Returns the index row for a span. Single keys are sorted by a hash, so that a search need not
 * fetch the spans from all over the heap. */
static struct span_row row_of(struct span *span)
{
    return (struct span_row){
        .span = span, .hash = span->end_size ? 0 : (uint32_t)hash64(0, span->key, span->key_size)};
}

static int row_order(const struct span_row *a, const struct span_row *b)
{
    return a->hash == b->hash ? by_key(a->span, b->span)
                              : (a->hash > b->hash) - (a->hash < b->hash);
}

/* Estimates the position of a hash in the list by interpolation. Hashes are spread evenly, so two
 * rounds come within a few rows of the right one. */
static uint32_t estimate(const struct span_list *list, uint32_t hash)
{
    const int64_t hashes = INT64_C(1) << 32, count = list->count;
    int64_t at = hash * count / hashes;

    at += ((int64_t)hash - list->rows[at].hash) * count / hashes;
    return (uint32_t)(at < 0 ? 0 : at < count ? at : count);
}

/* Returns the number of the last single-key row that does not sort after `wanted`, or 0. It scans
 * from an estimate, because every put searches here, and a binary search would miss the cache in
 * most of its steps. */
static uint32_t last_key_up_to(const struct span_list *list, struct span_row wanted)
{
    uint32_t at = list->count ? estimate(list, wanted.hash) : 0;

    while (at > 0 && row_order(&list->rows[at - 1], &wanted) > 0) {
        at--;
    }
    while (at < list->count && row_order(&list->rows[at], &wanted) <= 0) {
        at++;
    }
    return at;
}

/* Returns the number, counted from 1, of the last row that does not sort after `wanted`, or 0 if
 * there is none. */
static uint32_t last_up_to(const struct span_list *list, struct span_row wanted)
{
    uint32_t low = 0, high = list->count;

    if (wanted.span->end_size == 0) {
        return last_key_up_to(list, wanted);
    }
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (row_order(&list->rows[middle], &wanted) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct span *span_index_find(struct span_index *index, struct span span)
{
    const struct span_list *list = list_of(index, &span);
    const struct span_row wanted = row_of(&span);
    uint32_t row = last_up_to(list, wanted);

    return row && row_order(&list->rows[row - 1], &wanted) == 0 ? list->rows[row - 1].span : NULL;
}

void span_index_add(struct span_index *index, struct span *span)
{
    struct span_list *list = list_of(index, span);
    uint32_t at = last_up_to(list, row_of(span));

    list->rows = mem_grow(list->rows, list->count, &list->capacity, sizeof *list->rows);
    memmove(&list->rows[at + 1], &list->rows[at], (list->count++ - at) * sizeof *list->rows);
    list->rows[at] = row_of(span);
    list->linked = min_u32(at, list->linked);
}

void span_index_remove(struct span_index *index, struct span *span)
{
    struct span_list *list = list_of(index, span);
    uint32_t at = last_up_to(list, row_of(span)) - 1;

    memmove(&list->rows[at], &list->rows[at + 1], (--list->count - at) * sizeof *list->rows);
    list->linked = min_u32(at, list->linked);
}

static void link_rows(struct span_list *list, uint32_t count)
{
    for (; list->linked < count; list->linked++) {
        struct span_row *row = &list->rows[list->linked];

        row->wider = list->linked;
        while (row->wider && by_end(list->rows[row->wider - 1].span, row->span) <= 0) {
            row->wider = list->rows[row->wider - 1].wider;
        }
    }
}

void span_index_each(struct span_index *index, const uint8_t *key, uint16_t key_size, span_cb *cb,
                     void *arg)
{
    if (index->keys.count == 0 && index->ranges.count == 0) {
        return;
    }
    struct span *single = span_index_find(index, (struct span){key, NULL, key_size, 0});
    struct span widest = {key, (const uint8_t *)"", key_size, 1};
    uint32_t number = last_up_to(&index->ranges, row_of(&widest));

    if (single) {
        cb(arg, single);
    }
    link_rows(&index->ranges, number);
    while (number > 0) {
        const struct span_row *row = &index->ranges.rows[number - 1];

        if (span_has(row->span, key, key_size)) {
            cb(arg, row->span);
            number--;
        } else {
            number = row->wider;
        }
    }
}
