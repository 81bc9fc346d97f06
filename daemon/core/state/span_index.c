/* A search begins at the last range that does not begin after the key, and goes backwards. If a
 * range ends before the key, the search skips all ranges that end no later. Rows are numbered from
 * 1, and 0 is none. */
#include "core/state/span_index.h"

#include <string.h>

#include "base/crc.h"
#include "base/mem.h"
#include "base/minmax.h"

struct span_row {
    struct key_span *span;
    uint32_t hash;
    uint32_t previous_wider_row; /* the nearest row before this one that ends later */
};

void span_index_done(struct span_index *index)
{
    mem_free(index->single_keys.rows);
    mem_free(index->ranges.rows);
}

static int compare_by_end(const struct key_span *a, const struct key_span *b)
{
    int endless = span_is_endless(a) - span_is_endless(b);

    return endless ? endless : key_compare(a->end, a->end_size, b->end, b->end_size);
}

static int compare_by_start(const struct key_span *a, const struct key_span *b)
{
    int order = key_compare(a->key, a->key_size, b->key, b->key_size);

    return order ? order : compare_by_end(a, b);
}

static struct span_list *list_for_span(struct span_index *index, const struct key_span *span)
{
    return span->end_size ? &index->ranges : &index->single_keys;
}

/* Returns the index row for a span. Single keys are sorted by a hash, so that a search need not
 * fetch the spans from all over the heap. */
static struct span_row make_span_row(struct key_span *span)
{
    return (struct span_row){
        .span = span, .hash = span->end_size ? 0 : (uint32_t)hash64(0, span->key, span->key_size)};
}

static int compare_rows(const struct span_row *a, const struct span_row *b)
{
    return a->hash == b->hash ? compare_by_start(a->span, b->span)
                              : (a->hash > b->hash) - (a->hash < b->hash);
}

/* Estimates the position of a hash in the list by interpolation. Hashes are spread evenly, so two
 * rounds come within a few rows of the right one. */
static uint32_t estimate_hash_position(const struct span_list *list, uint32_t hash)
{
    const int64_t hashes = INT64_C(1) << 32, count = list->count;
    int64_t at = hash * count / hashes;

    at += ((int64_t)hash - list->rows[at].hash) * count / hashes;
    return (uint32_t)(at < 0 ? 0 : at < count ? at : count);
}

/* Returns the number of the last single-key row that does not sort after `wanted`, or 0. It scans
 * from an estimate, because every put searches here, and a binary search would miss the cache in
 * most of its steps. */
static uint32_t find_last_key_row_up_to(const struct span_list *list, struct span_row wanted)
{
    uint32_t at = list->count ? estimate_hash_position(list, wanted.hash) : 0;

    while (at > 0 && compare_rows(&list->rows[at - 1], &wanted) > 0) {
        at--;
    }
    while (at < list->count && compare_rows(&list->rows[at], &wanted) <= 0) {
        at++;
    }
    return at;
}

/* Returns the number, counted from 1, of the last row that does not sort after `wanted`, or 0 if
 * there is none. */
static uint32_t find_last_row_up_to(const struct span_list *list, struct span_row wanted)
{
    uint32_t low = 0, high = list->count;

    if (wanted.span->end_size == 0) {
        return find_last_key_row_up_to(list, wanted);
    }
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (compare_rows(&list->rows[middle], &wanted) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct key_span *span_index_find(struct span_index *index, struct key_span span)
{
    const struct span_list *list = list_for_span(index, &span);
    const struct span_row wanted = make_span_row(&span);
    uint32_t row = find_last_row_up_to(list, wanted);

    return row && compare_rows(&list->rows[row - 1], &wanted) == 0 ? list->rows[row - 1].span
                                                                   : NULL;
}

void span_index_add(struct span_index *index, struct key_span *span)
{
    struct span_list *list = list_for_span(index, span);
    uint32_t at = find_last_row_up_to(list, make_span_row(span));

    list->rows = mem_grow(list->rows, list->count, &list->capacity, sizeof *list->rows);
    memmove(&list->rows[at + 1], &list->rows[at], (list->count++ - at) * sizeof *list->rows);
    list->rows[at] = make_span_row(span);
    list->linked_row_count = min_u32(at, list->linked_row_count);
}

void span_index_remove(struct span_index *index, struct key_span *span)
{
    struct span_list *list = list_for_span(index, span);
    uint32_t at = find_last_row_up_to(list, make_span_row(span)) - 1;

    memmove(&list->rows[at], &list->rows[at + 1], (--list->count - at) * sizeof *list->rows);
    list->linked_row_count = min_u32(at, list->linked_row_count);
}

static void link_to_wider_rows(struct span_list *list, uint32_t count)
{
    for (; list->linked_row_count < count; list->linked_row_count++) {
        struct span_row *row = &list->rows[list->linked_row_count];

        row->previous_wider_row = list->linked_row_count;
        while (row->previous_wider_row &&
               compare_by_end(list->rows[row->previous_wider_row - 1].span, row->span) <= 0) {
            row->previous_wider_row = list->rows[row->previous_wider_row - 1].previous_wider_row;
        }
    }
}

void span_index_each_containing(struct span_index *index, const uint8_t *key, uint16_t key_size,
                                span_cb *cb, void *arg)
{
    if (index->single_keys.count == 0 && index->ranges.count == 0) {
        return;
    }
    struct key_span *single = span_index_find(index, (struct key_span){key, NULL, key_size, 0});
    struct key_span widest = {key, (const uint8_t *)"", key_size, 1};
    uint32_t number = find_last_row_up_to(&index->ranges, make_span_row(&widest));

    if (single) {
        cb(arg, single);
    }
    link_to_wider_rows(&index->ranges, number);
    while (number > 0) {
        const struct span_row *row = &index->ranges.rows[number - 1];

        if (span_has_key(row->span, key, key_size)) {
            cb(arg, row->span);
            number--;
        } else {
            number = row->previous_wider_row;
        }
    }
}
