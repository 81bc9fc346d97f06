/* Reads a span of keys, with filters, an order and a limit.
 *
 * The keys at revision R are the versions that were written up to R and are still in the map, and
 * those that were written up to R and that a later change replaced.
 *
 * The map counts the keys of a span without a visit, so a range visits only those that it may
 * return. An entry still counts all of them as examined: every version of raftd has to refuse the
 * same entries. In a read without an entry, a key counts in full only if it is among the first ones
 * so far. */
#include "base/minmax.h"
#include "core/state/internal.h"

enum { PREFETCH_AHEAD = 8 }; /* changes to prefetch, because their keys are scattered in memory */

/* Counts keys that a read without a log entry visits but does not return; STATE_EXAMINED_PASSED of
 * them count as one examined key. Returns 0 or -RD_ETOO_LARGE. */
static int count_skipped_keys(struct txn_run *r, uint32_t keys)
{
    uint32_t all = r->keys_skipped + (r->is_log_entry ? 0 : keys);

    r->keys_skipped = all % STATE_EXAMINED_PASSED;
    return run_count_examined_keys(r, all / STATE_EXAMINED_PASSED);
}

/* ---- Order ---- */

static bool sorts_before(const struct state_op *op, const struct kv_item *a,
                         const struct kv_item *b)
{
    const int orders[] = {
        [STATE_BY_KEY] = 0,
        [STATE_BY_VERSION] = TREE_ORDER(a->version, b->version),
        [STATE_BY_CREATE] = TREE_ORDER(a->create_revision, b->create_revision),
        [STATE_BY_MOD] = TREE_ORDER(a->mod_revision, b->mod_revision),
    };
    int order = op->query.sort == STATE_BY_VALUE
                    ? key_compare(kv_value(a), a->value_size, kv_value(b), b->value_size)
                    : orders[op->query.sort];
    bool descends = op->flags & STATE_DESCENDING && (order || op->query.sort == STATE_BY_KEY);

    order = order ? order : key_compare(a->key, a->key_size, b->key, b->key_size);
    return descends ? order > 0 : order < 0;
}

/* Sifts `key` down from the index `at`, in a heap whose root is the key that sorts last. */
static void heap_sift_down(const struct state_op *op, struct answer_key *heap, uint32_t count,
                           uint32_t at, struct answer_key key)
{
    for (uint32_t child = 2 * at + 1; child < count; at = child, child = 2 * at + 1) {
        child += child + 1 < count && sorts_before(op, heap[child].item, heap[child + 1].item);
        if (!sorts_before(op, key.item, heap[child].item)) {
            break;
        }
        heap[at] = heap[child];
    }
    heap[at] = key;
}

/* Moves the `wanted` keys that sort first to the front, in order. This takes O(count log wanted),
 * and allocates nothing, unlike qsort(). Returns 0, or -RD_ETOO_LARGE if too many keys were
 * examined. */
static int sort_first_n_keys(struct txn_run *r, const struct state_op *op, struct answer_key *keys,
                             uint32_t count, uint32_t wanted)
{
    int code = 0;

    for (uint32_t i = wanted / 2; i-- > 0;) {
        heap_sift_down(op, keys, wanted, i, keys[i]);
    }
    for (uint32_t i = count; code == 0 && i-- > 1;) {
        const struct answer_key key = keys[i];

        if (sorts_before(op, key.item, keys[0].item)) {
            keys[i] = keys[0];
            heap_sift_down(op, keys, min_u32(i, wanted), 0, key);
            code = count_skipped_keys(
                r, i < wanted ? 0 : STATE_EXAMINED_PASSED - 1); /* the rest of its cost */
        }
    }
    return code;
}

/* ---- Finding the keys ---- */

static bool is_within_bounds(uint64_t value, uint64_t min, uint64_t max)
{
    return value >= min && (max == 0 || value <= max);
}

static uint32_t found_key_count(const struct txn_run *r)
{
    return r->answer ? r->answer->keys_count : 0;
}

static bool is_within_limit(const struct txn_run *r, const struct state_op *op,
                            const struct answer_step *step)
{
    return is_within_bounds(found_key_count(r) - step->first_key_index, 0, op->query.limit);
}

static int add_item_if_matching(struct txn_run *r, const struct state_op *op, struct kv_item *item,
                                const struct answer_step *step, uint64_t cost_in_entry)
{
    const struct state_range_query *q = &op->query;
    uint32_t sorted_bytes = q->sort == STATE_BY_VALUE ? item->value_size : 0;
    bool is_chosen = false;

    if (!(op->flags & STATE_COUNT_ONLY) && is_within_bounds(item->mod_revision, 0, q->revision) &&
        is_within_bounds(item->mod_revision, q->min_mod_revision, q->max_mod_revision) &&
        is_within_bounds(item->create_revision, q->min_create_revision, q->max_create_revision)) {
        answer_add_key(r->answer, item);
        is_chosen = is_within_limit(r, op, step);
    }
    uint64_t cost = r->is_log_entry ? cost_in_entry : is_chosen;
    int code = run_count_examined_keys(r, cost + sorted_bytes / STATE_EXAMINED_BYTES);

    return code ? code : count_skipped_keys(r, !is_chosen);
}

/* For a read at an earlier revision: offers the version that this later change has replaced to the
 * result, and undoes the change's effect on `step->count`. */
static int add_old_version_if_matching(struct txn_run *r, const struct state_op *op,
                                       const struct key_span *page, const struct change *change,
                                       struct answer_step *step)
{
    const struct kv_item *item = change_key_item(change);

    if (!span_has_key(&SPAN_OF(op), item->key, item->key_size)) {
        return 0;
    }
    if (!kv_is_internal(item)) {
        step->matched_count =
            step->matched_count + (change->before != NULL) - (change->after != NULL);
    }
    bool existed = change->before && span_has_key(page, item->key, item->key_size) &&
                   change->before->mod_revision <= op->query.revision;

    return existed ? add_item_if_matching(r, op, change->before, step, 1) : 0;
}

/* For a read at an earlier revision: finds the versions that later changes have replaced, in the
 * history or in this transaction. Returns 0, -RD_EFUTURE, -RD_ECOMPACTED or -RD_ETOO_LARGE. */
static int find_old_versions(struct txn_run *r, const struct state_op *op,
                             const struct key_span *page, struct answer_step *step)
{
    const struct state *s = r->state;
    const struct history *h = s->history;
    uint64_t oldest = r->is_log_entry || s->feature_level < 2 ? s->revision : h->oldest_revision;

    if (op->query.revision > s->revision) {
        return run_refuse_txn(r, -RD_EFUTURE, s->revision);
    }
    if (op->query.revision < oldest) {
        return run_refuse_txn(r, -RD_ECOMPACTED, oldest);
    }
    uint64_t later = history_seek_revision(h, op->query.revision + 1);
    int code = run_count_examined_keys(r, (h->end_change - later + r->changes_count) /
                                              STATE_EXAMINED_CHANGES);

    for (uint64_t i = later; code == 0 && i < h->end_change; i++) {
        if (h->end_change - i > PREFETCH_AHEAD) {
            __builtin_prefetch(change_key_item(history_change_at(h, i + PREFETCH_AHEAD))->key);
        }
        code = add_old_version_if_matching(r, op, page, history_change_at(h, i), step);
    }
    for (uint32_t i = 0; code == 0 && i < r->changes_count; i++) {
        code = add_old_version_if_matching(r, op, page, &r->changes[i], step);
    }
    return code;
}

static bool has_filters(const struct state_range_query *q)
{
    return q->min_mod_revision | q->max_mod_revision | q->min_create_revision |
           q->max_create_revision;
}

static bool wants_only_oldest(const struct state_op *op)
{
    const struct state_range_query *q = &op->query;

    return q->sort == STATE_BY_CREATE && !(op->flags & STATE_DESCENDING) && q->limit == 1 &&
           !has_filters(q);
}

/* Returns the part of the span that has all keys which a limited read at an earlier revision may
 * return. It ends after one key more than the limit, counting the keys that existed then and still
 * do. */
static struct key_span narrow_span_to_limit(const struct txn_run *r, const struct state_op *op)
{
    const struct state_range_query *q = &op->query;
    struct key_span page = SPAN_OF(op);
    uint64_t existed = 0;

    if (r->is_log_entry || !q->limit || q->limit > STATE_EXAMINED_MAX || q->sort != STATE_BY_KEY ||
        op->flags || has_filters(q) || !q->revision || q->revision >= r->state->revision) {
        return page;
    }
    struct kv_item *item = kv_first_in_span(&r->state->keys, &page);

    for (; item && existed <= q->limit; item = kv_next_in_span(item, &page)) {
        existed += item->create_revision <= q->revision && !kv_is_internal(item);
    }
    return item ? (struct key_span){page.key, item->key, page.key_size, item->key_size} : page;
}

/* Adds the matching keys of the current map to the answer. When sorting by key, it stops one key
 * beyond the limit, which shows that there are more. */
static int find_current_keys(struct txn_run *r, const struct state_op *op,
                             const struct key_span *page, const struct answer_step *step)
{
    const struct kv_map *map = &r->state->keys;
    bool is_by_key = op->query.sort == STATE_BY_KEY;
    bool is_backwards = is_by_key && op->flags & STATE_DESCENDING;
    uint32_t first = found_key_count(r);
    int code = 0;

    if (op->query.sort != STATE_BY_VALUE && (!r->answer || op->flags & STATE_COUNT_ONLY)) {
        return 0;
    }
    struct kv_item *oldest = wants_only_oldest(op) ? kv_oldest_in_span(map, page) : NULL;

    if (oldest &&
        !kv_is_internal(oldest)) { /* if it has changed since, find_old_versions() has found it */
        return add_item_if_matching(r, op, oldest, step, 0);
    }
    for (struct kv_item *item = is_backwards ? kv_last_in_span(map, page)
                                             : kv_first_in_span(map, page);
         item && code == 0 &&
         (!is_by_key || is_within_bounds(found_key_count(r) - first, 0, op->query.limit));
         item = is_backwards ? kv_previous_in_span(item, page) : kv_next_in_span(item, page)) {
        code = add_item_if_matching(r, op, item, step, 0);
    }
    return code;
}

/* Reads a single key at the current revision. This is the most frequent read, and needs only one
 * search. */
static int find_single_key(struct txn_run *r, const struct state_op *op, struct answer_step *step)
{
    struct kv_item *item = kv_find(&r->state->keys, op->key, op->key_size);

    step->matched_count = item && !kv_is_internal(item);
    return item ? add_item_if_matching(r, op, item, step, 0) : 0;
}

int run_range_read(struct txn_run *r, const struct state_op *op, struct answer_step *step)
{
    uint32_t first = step->first_key_index = found_key_count(r);

    if (!r->is_log_entry && !op->end_size && !op->query.revision) {
        return find_single_key(r, op, step);
    }
    uint64_t present = kv_count_in_span(&r->state->keys, &SPAN_OF(op));

    step->matched_count = present - kv_count_internal(&r->state->keys, &SPAN_OF(op));
    const struct key_span page = narrow_span_to_limit(r, op);
    int code = op->query.revision ? find_old_versions(r, op, &page, step) : 0;
    bool is_sorted = found_key_count(r) == first && op->query.sort == STATE_BY_KEY;

    code = code ? code : run_count_examined_keys(r, r->is_log_entry ? present : 0);
    code = code ? code : find_current_keys(r, op, &page, step);
    if (code || found_key_count(r) == first) {
        return code;
    }
    uint32_t count = found_key_count(r) - first;
    uint32_t wanted =
        is_within_bounds(count, 0, op->query.limit) ? count : (uint32_t)op->query.limit;

    step->has_more_keys = wanted < (wants_only_oldest(op) ? step->matched_count : count);
    code = is_sorted ? 0 : sort_first_n_keys(r, op, r->answer->keys + first, count, wanted);
    answer_truncate_keys(r->answer, first + wanted);
    return code;
}
