#include "state/kv.h"

#include <string.h>

#include "base/check.h"
#include "base/crc.h"
#include "base/err.h"
#include "base/mem.h"

static const uint64_t KEY_SEED = 0x6b65792d726f7731U; /* never change it: the digest is stored */

/* ---- Items ---- */

const uint8_t *kv_value(const struct kv_item *item)
{
    return item->key + item->key_size;
}

static uint64_t hash_of(const struct state_kv *kv)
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
    struct kv_item *item = mem_alloc(sizeof *item + kv->key_size + kv->value_size);

    *item = (struct kv_item){.create_revision = kv->create_revision,
                             .mod_revision = kv->mod_revision,
                             .version = kv->version,
                             .lease = kv->lease,
                             .hash = hash_of(kv),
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

struct state_kv kv_view(const struct kv_item *item)
{
    return (struct state_kv){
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

uint64_t kv_cost(const struct kv_item *item)
{
    return item ? (uint64_t)item->key_size + item->value_size + STATE_KEY_COST : 0;
}

/* ---- The map ---- */

static int by_key(const struct kv_item *a, const struct kv_item *b)
{
    return span_order(a->key, a->key_size, b->key, b->key_size);
}

static int by_lease(const struct kv_item *a, const struct kv_item *b)
{
    return a->lease == b->lease ? by_key(a, b) : TREE_ORDER(a->lease, b->lease);
}

/* cppcheck-suppress unknownMacro */
TREE_FUNCTIONS(kv_tree, kv_item, link, by_key)
TREE_FUNCTIONS(kv_leased, kv_item, lease_link, by_lease)
TREE_CLEAR(kv_tree, kv_item, link, kv_unref)

void kv_map_init(struct kv_map *m)
{
    *m = (struct kv_map){0};
}

void kv_map_done(struct kv_map *m)
{
    kv_tree_clear(&m->tree);
    kv_map_init(m);
}

struct kv_item *kv_find(const struct kv_map *m, const void *key, size_t key_size)
{
    struct kv_item *item = RB_ROOT(&m->tree);

    while (item) {
        int order = span_order(key, key_size, item->key, item->key_size);

        if (order == 0) {
            return item;
        }
        item = order < 0 ? RB_LEFT(item, link) : RB_RIGHT(item, link);
    }
    return NULL;
}

struct kv_item *kv_lower_bound(const struct kv_map *m, const void *key, size_t key_size)
{
    struct kv_item *item = RB_ROOT(&m->tree);
    struct kv_item *found = NULL;

    while (item) {
        if (span_order(item->key, item->key_size, key, key_size) >= 0) {
            found = item;
            item = RB_LEFT(item, link);
        } else {
            item = RB_RIGHT(item, link);
        }
    }
    return found;
}

struct kv_item *kv_next(struct kv_item *item)
{
    return RB_NEXT(kv_tree, , item);
}

static struct kv_item *if_in(struct kv_item *item, const struct span *span)
{
    return item && span_has(span, item->key, item->key_size) ? item : NULL;
}

struct kv_item *kv_first_in(const struct kv_map *m, const struct span *span)
{
    return if_in(kv_lower_bound(m, span->key, span->key_size), span);
}

struct kv_item *kv_next_in(struct kv_item *item, const struct span *span)
{
    return span->end_size ? if_in(kv_next(item), span) : NULL;
}

struct kv_item *kv_first_leased(const struct kv_map *m, uint64_t lease)
{
    struct kv_leased tree = m->leased; /* the search changes nothing, but takes no const */
    struct kv_item lowest = {.lease = lease};
    struct kv_item *item = RB_NFIND(kv_leased, &tree, &lowest);

    return item && item->lease == lease ? item : NULL;
}

struct kv_item *kv_next_leased(struct kv_item *item)
{
    struct kv_item *next = RB_NEXT(kv_leased, , item);

    return next && next->lease == item->lease ? next : NULL;
}

/* The keys are equal, so the tree needs neither a search nor a new balance. */
static void take_place(struct kv_tree *tree, const struct kv_item *old, struct kv_item *item)
{
    struct kv_item *parent = RB_PARENT(old, link);

    item->link = old->link;
    if (!parent) {
        RB_ROOT(tree) = item;
    } else if (RB_LEFT(parent, link) == old) {
        RB_LEFT(parent, link) = item;
    } else {
        RB_RIGHT(parent, link) = item;
    }
    if (RB_LEFT(item, link)) {
        RB_PARENT(RB_LEFT(item, link), link) = item;
    }
    if (RB_RIGHT(item, link)) {
        RB_PARENT(RB_RIGHT(item, link), link) = item;
    }
}

void kv_replace(struct kv_map *m, struct kv_item *old, struct kv_item *item)
{
    if (old && item) {
        take_place(&m->tree, old, item);
    } else if (old) {
        RB_REMOVE(kv_tree, &m->tree, old);
        m->count--;
    } else {
        rd_assert(item && RB_INSERT(kv_tree, &m->tree, item) == NULL);
        m->count++;
    }
    if (old && old->lease) {
        RB_REMOVE(kv_leased, &m->leased, old);
    }
    if (item && item->lease) {
        RB_INSERT(kv_leased, &m->leased, item);
    }
    m->digest += (item ? item->hash : 0) - (old ? old->hash : 0);
    m->bytes += kv_cost(item) - kv_cost(old);
}

int kv_restore(struct kv_map *m, const struct state_kv *kv)
{
    if (kv_find(m, kv->key, kv->key_size)) {
        return -RD_ECORRUPT;
    }
    kv_replace(m, NULL, kv_item_new(kv));
    return 0;
}
