#include "core/state/kv.h"

#include <string.h>

#include "base/check.h"
#include "base/crc.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "core/state/internal_keys.h"

static const uint64_t KEY_SEED = 0x6b65792d726f7731U; /* never change it: the digest is stored */

/* ---- Items ---- */

bool kv_is_internal(const struct kv_item *item)
{
    return is_internal_key(item->key, item->key_size);
}

const uint8_t *kv_value(const struct kv_item *item)
{
    return item->key + item->key_size;
}

uint64_t kv_hash(const struct state_kv *kv)
{
    uint64_t hash = hash64(KEY_SEED, kv->key, kv->key_size);

    hash = hash64_mix(hash, kv->create_revision);
    hash = hash64_mix(hash, kv->mod_revision);
    hash = hash64_mix(hash, kv->version);
    hash = hash64(hash, kv->value, kv->value_size);
    return kv->lease ? hash64_mix(hash, kv->lease) : hash;
}

struct kv_item *kv_item_new(const struct state_kv *kv)
{
    size_t size = offsetof(struct kv_item, key) + kv->key_size + kv->value_size;
    struct kv_item *item = mem_alloc(max_u64(size, sizeof *item));

    *item = (struct kv_item){.create_revision = kv->create_revision,
                             .mod_revision = kv->mod_revision,
                             .version = kv->version,
                             .lease = kv->lease,
                             .hash = kv_hash(kv),
                             .refs = 1,
                             .value_size = kv->value_size,
                             .key_size = kv->key_size};
    memcpy(item->key, kv->key, kv->key_size);
    if (kv->value_size) {
        memcpy(item->key + kv->key_size, kv->value, kv->value_size);
    }
    return item;
}

struct kv_item *kv_ref(struct kv_item *item)
{
    if (item) {
        item->refs++;
    }
    return item;
}

void kv_unref(struct kv_item *item)
{
    if (item && --item->refs == 0) {
        mem_free(item);
    }
}

void kv_prefetch(const struct kv_item *item)
{
    if (item) {
        __builtin_prefetch(item, 1);
        __builtin_prefetch(&item->refs, 1);
    }
}

void *state_ref_item(struct kv_item *record)
{
    return kv_ref(record);
}

void state_unref_item(void *held)
{
    kv_unref(held);
}

/* Returns the public view of an item. `record` is not const, because the reference count may change
 * even in a constant item. */
struct state_kv kv_item_view(const struct kv_item *item)
{
    const union {
        const struct kv_item *constant;
        struct kv_item *counted;
    } record = {item};

    return (struct state_kv){
        .backing_item = record.counted,
        .key = item->key,
        .key_size = item->key_size,
        .value = kv_value(item),
        .value_size = item->value_size,
        .create_revision = item->create_revision,
        .mod_revision = item->mod_revision,
        .version = item->version,
        .lease = item->lease,
    };
}

uint64_t kv_quota_bytes(const struct kv_item *item)
{
    return item ? (uint64_t)item->key_size + item->value_size + STATE_KEY_COST : 0;
}

/* ---- The map ---- */

static int compare_by_key(const struct kv_item *a, const struct kv_item *b)
{
    return key_compare(a->key, a->key_size, b->key, b->key_size);
}

static int compare_by_lease(const struct kv_item *a, const struct kv_item *b)
{
    return a->lease == b->lease ? compare_by_key(a, b) : TREE_ORDER(a->lease, b->lease);
}

struct subtree_sum {
    uint64_t min_create_revision; /* create revision */
    uint32_t count;
};

static const struct subtree_sum NO_KEYS = {.min_create_revision = UINT64_MAX};

/* Returns `sum` with the item and one of its subtrees added. `tree` may be NULL. */
static struct subtree_sum add_to_subtree_sum(struct subtree_sum sum, const struct kv_item *item,
                                             const struct kv_item *tree)
{
    uint64_t oldest = tree && tree->subtree_oldest < item->create_revision ? tree->subtree_oldest
                                                                           : item->create_revision;

    return (struct subtree_sum){.min_create_revision = min_u64(oldest, sum.min_create_revision),
                                .count = sum.count + 1 + (tree ? tree->subtree_count : 0)};
}

static void update_subtree_sum(struct kv_item *item)
{
    const struct kv_item *left = RB_LEFT(item, key_tree_link);
    struct subtree_sum sum = NO_KEYS;

    if (left) {
        sum = (struct subtree_sum){left->subtree_oldest, left->subtree_count};
    }
    sum = add_to_subtree_sum(sum, item, RB_RIGHT(item, key_tree_link));
    item->subtree_oldest = sum.min_create_revision;
    item->subtree_count = sum.count;
}

TREE_FUNCTIONS(kv_leased, kv_item, lease_link, compare_by_lease)
#undef RB_AUGMENT
#define RB_AUGMENT(item)                                                                           \
    update_subtree_sum(item) /* for rotations; update_sums_to_root() does the rest */
TREE_FUNCTIONS(kv_tree, kv_item, key_tree_link, compare_by_key)
TREE_CLEAR(kv_tree, kv_item, key_tree_link, kv_unref)

void kv_map_init(struct kv_map *m)
{
    *m = (struct kv_map){0};
}

void kv_map_done(struct kv_map *m)
{
    queue_index_done(&m->lock_queues);
    kv_tree_clear(&m->tree);
    kv_map_init(m);
}

struct kv_item *kv_find(const struct kv_map *m, const void *key, size_t key_size)
{
    struct kv_item *item = RB_ROOT(&m->tree);

    while (item) {
        int order = key_compare(key, key_size, item->key, item->key_size);

        if (order == 0) {
            return item;
        }
        item = order < 0 ? RB_LEFT(item, key_tree_link) : RB_RIGHT(item, key_tree_link);
    }
    return NULL;
}

struct kv_item *kv_lower_bound(const struct kv_map *m, const void *key, size_t key_size)
{
    struct kv_item *item = RB_ROOT(&m->tree);
    struct kv_item *found = NULL;

    while (item) {
        if (key_compare(item->key, item->key_size, key, key_size) >= 0) {
            found = item;
            item = RB_LEFT(item, key_tree_link);
        } else {
            item = RB_RIGHT(item, key_tree_link);
        }
    }
    return found;
}

struct kv_item *kv_next(struct kv_item *item)
{
    return RB_NEXT(kv_tree, , item);
}

static struct kv_item *item_if_in_span(struct kv_item *item, const struct key_span *span)
{
    return item && span_has_key(span, item->key, item->key_size) ? item : NULL;
}

struct kv_item *kv_first_in_span(const struct kv_map *m, const struct key_span *span)
{
    return item_if_in_span(kv_lower_bound(m, span->key, span->key_size), span);
}

struct kv_item *kv_next_in_span(struct kv_item *item, const struct key_span *span)
{
    return span->end_size ? item_if_in_span(kv_next(item), span) : NULL;
}

static bool is_before_span_end(const struct kv_item *item, const struct key_span *span)
{
    return key_compare(item->key, item->key_size, span->key, span->key_size) < 0 ||
           span_has_key(span, item->key, item->key_size);
}

struct kv_item *kv_last_in_span(const struct kv_map *m, const struct key_span *span)
{
    struct kv_item *found = NULL;

    for (struct kv_item *item = RB_ROOT(&m->tree); item;) {
        found = is_before_span_end(item, span) ? item : found;
        item = found == item ? RB_RIGHT(item, key_tree_link) : RB_LEFT(item, key_tree_link);
    }
    return item_if_in_span(found, span);
}

struct kv_item *kv_previous_in_span(struct kv_item *item, const struct key_span *span)
{
    return item_if_in_span(RB_PREV(kv_tree, , item), span);
}

/* Returns the number of keys in a span and their lowest create revision, in O(log n). From the
 * topmost tree node in the span, one path leads down to each edge of the span, and all subtrees
 * between the two paths are inside it. */
static struct subtree_sum sum_keys_in_span(const struct kv_map *m, const struct key_span *span)
{
    struct kv_item *top = RB_ROOT(&m->tree);

    while (top && !item_if_in_span(top, span)) {
        top = is_before_span_end(top, span) ? RB_RIGHT(top, key_tree_link)
                                            : RB_LEFT(top, key_tree_link);
    }
    struct subtree_sum sum = top ? add_to_subtree_sum(NO_KEYS, top, NULL) : NO_KEYS;

    if (!top || !span->end_size) {
        return sum;
    }
    for (struct kv_item *item = RB_LEFT(top, key_tree_link); item;) {
        bool is_in = item_if_in_span(item, span);

        sum = is_in ? add_to_subtree_sum(sum, item, RB_RIGHT(item, key_tree_link)) : sum;
        item = is_in ? RB_LEFT(item, key_tree_link) : RB_RIGHT(item, key_tree_link);
    }
    for (struct kv_item *item = RB_RIGHT(top, key_tree_link); item;) {
        bool is_in = item_if_in_span(item, span);

        sum = is_in ? add_to_subtree_sum(sum, item, RB_LEFT(item, key_tree_link)) : sum;
        item = is_in ? RB_RIGHT(item, key_tree_link) : RB_LEFT(item, key_tree_link);
    }
    return sum;
}

uint64_t kv_count_in_span(const struct kv_map *m, const struct key_span *span)
{
    return sum_keys_in_span(m, span).count;
}

uint64_t kv_count_internal(const struct kv_map *m, const struct key_span *span)
{
    uint8_t end[STATE_KEY_MAX];
    struct key_span own =
        span_of_prefix((const uint8_t *)INTERNAL_PREFIX, sizeof INTERNAL_PREFIX - 1, end);

    if (span && !span_has_key(span, own.key, own.key_size)) {
        return 0; /* no client's span may begin among the internal keys */
    }
    if (span && !span_has_key(span, own.end, own.end_size)) {
        own.end = span->end;
        own.end_size = span->end_size;
    }
    return kv_count_in_span(m, &own);
}

static bool has_key_created_up_to(const struct kv_item *tree, uint64_t revision)
{
    return tree && tree->subtree_oldest <= revision;
}

/* Returns the next item like kv_next(), but skips each subtree whose keys were all created after
 * `revision`. */
static struct kv_item *next_key_created_up_to(struct kv_item *item, uint64_t revision)
{
    if (has_key_created_up_to(RB_RIGHT(item, key_tree_link), revision)) {
        item = RB_RIGHT(item, key_tree_link);
        while (has_key_created_up_to(RB_LEFT(item, key_tree_link), revision)) {
            item = RB_LEFT(item, key_tree_link);
        }
        return item;
    }
    while (RB_PARENT(item, key_tree_link) &&
           RB_RIGHT(RB_PARENT(item, key_tree_link), key_tree_link) == item) {
        item = RB_PARENT(item, key_tree_link);
    }
    return RB_PARENT(item, key_tree_link);
}

struct kv_item *kv_oldest_in_span(const struct kv_map *m, const struct key_span *span)
{
    uint64_t oldest = sum_keys_in_span(m, span).min_create_revision;
    struct kv_item *item = kv_first_in_span(m, span);

    while (item && item->create_revision != oldest) {
        item = next_key_created_up_to(item, oldest);
    }
    return item;
}

struct kv_item *kv_first_leased_from_key(const struct kv_map *m, uint64_t lease, const void *key,
                                         size_t key_size)
{
    struct kv_item *found = NULL;

    for (struct kv_item *item = RB_ROOT(&m->lease_tree); item;) {
        bool is_below = item->lease == lease
                            ? key_compare(item->key, item->key_size, key, key_size) < 0
                            : item->lease < lease;

        found = is_below ? found : item;
        item = is_below ? RB_RIGHT(item, lease_link) : RB_LEFT(item, lease_link);
    }
    return found && found->lease == lease ? found : NULL;
}

struct kv_item *kv_first_leased(const struct kv_map *m, uint64_t lease)
{
    return kv_first_leased_from_key(m, lease, "", 0);
}

struct kv_item *kv_next_leased(struct kv_item *item)
{
    struct kv_item *next = RB_NEXT(kv_leased, , item);

    return next && next->lease == item->lease ? next : NULL;
}

/* Puts `item` in the place of `old` in the tree. Their keys and create revisions are equal, so no
 * search, rebalancing or new sums are needed. */
static void replace_in_tree(struct kv_tree *tree, const struct kv_item *old, struct kv_item *item)
{
    struct kv_item *parent = RB_PARENT(old, key_tree_link);

    item->key_tree_link = old->key_tree_link;
    item->subtree_oldest = old->subtree_oldest;
    item->subtree_count = old->subtree_count;
    if (!parent) {
        RB_ROOT(tree) = item;
    } else if (RB_LEFT(parent, key_tree_link) == old) {
        RB_LEFT(parent, key_tree_link) = item;
    } else {
        RB_RIGHT(parent, key_tree_link) = item;
    }
    if (RB_LEFT(item, key_tree_link)) {
        RB_PARENT(RB_LEFT(item, key_tree_link), key_tree_link) = item;
    }
    if (RB_RIGHT(item, key_tree_link)) {
        RB_PARENT(RB_RIGHT(item, key_tree_link), key_tree_link) = item;
    }
}

static void update_sums_to_root(struct kv_item *item)
{
    for (; item; item = RB_PARENT(item, key_tree_link)) {
        update_subtree_sum(item);
    }
}

static void insert_into_tree(struct kv_tree *tree, struct kv_item *item)
{
    item->subtree_oldest = item->create_revision;
    item->subtree_count = 1;
    rd_assert(RB_INSERT(kv_tree, tree, item) == NULL);
    update_sums_to_root(item);
}

/* Removes an item from the tree, and updates the subtree sums. If the item has two children, its
 * successor moves into its place, so the update starts where the successor was. */
static void remove_from_tree(struct kv_tree *tree, struct kv_item *item)
{
    struct kv_item *gap =
        RB_LEFT(item, key_tree_link) && RB_RIGHT(item, key_tree_link) ? kv_next(item) : item;
    struct kv_item *above =
        RB_PARENT(gap, key_tree_link) == item ? gap : RB_PARENT(gap, key_tree_link);

    RB_REMOVE(kv_tree, tree, item);
    update_sums_to_root(above);
}

void kv_replace(struct kv_map *m, struct kv_item *old, struct kv_item *item)
{
    if (old && item) {
        replace_in_tree(&m->tree, old, item);
    } else if (old) {
        remove_from_tree(&m->tree, old);
        m->count--;
    } else {
        rd_assert(item != NULL);
        insert_into_tree(&m->tree, item);
        m->count++;
    }
    if (old && old->lease) {
        RB_REMOVE(kv_leased, &m->lease_tree, old);
    }
    if (item && item->lease) {
        RB_INSERT(kv_leased, &m->lease_tree, item);
    }
    queue_index_remove(&m->lock_queues, old);
    queue_index_add(&m->lock_queues, item);
    m->digest += (item ? item->hash : 0) - (old ? old->hash : 0);
    m->bytes += kv_quota_bytes(item) - kv_quota_bytes(old);
}

void kv_remove_unaccounted(struct kv_map *m, struct kv_item *item)
{
    remove_from_tree(&m->tree, item);
    if (item->lease) {
        RB_REMOVE(kv_leased, &m->lease_tree, item);
    }
    kv_unref(item);
}

int kv_insert_copy(struct kv_map *m, const struct state_kv *kv)
{
    if (kv_find(m, kv->key, kv->key_size)) {
        return -RD_ECORRUPT;
    }
    kv_replace(m, NULL, kv_item_new(kv));
    return 0;
}
