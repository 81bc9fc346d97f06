/* kv.h - the ordered map behind the state: keys in byte order, with their values and revisions.
 *
 * It is a red-black tree: a write takes O(log n), and to list k keys takes O(log n + k). To count
 * the keys of a span, or to find its oldest, takes O(log n). A second tree finds the keys of a lease,
 * and line.h the contestants of a name. Each write also updates two sums: the size of the map, which
 * the quota limits, and the digest of all keys. Only for this directory.
 *
 * Threads: one map, one thread. Ownership: an item is one version of a key, and never changes. The
 * map, the history and answers share it by counting references. */
#ifndef RAFTD_CORE_STATE_KV_H
#define RAFTD_CORE_STATE_KV_H

#include "core/state/line.h"

struct kv_item {
    RB_ENTRY(kv_item) lease_link;
    uint64_t create_revision, mod_revision;
    uint64_t version;
    uint64_t lease;         /* 0: none */
    uint64_t hash;          /* its part of the digest */
    RB_ENTRY(kv_item) link; /* close to the key, because a search reads both */
    uint64_t tree_oldest;   /* of the subtree that begins here: the lowest create revision, */
    uint32_t tree_count;    /* and the number of keys */
    uint32_t refs;
    uint32_t value_size;
    uint16_t key_size;
    uint8_t key[]; /* the value follows it */
};

uint64_t kv_hash(const struct state_kv *kv);            /* its part of the digest */
struct kv_item *kv_item_new(const struct state_kv *kv); /* copies; one reference */
struct kv_item *kv_ref(struct kv_item *item);           /* NULL returns NULL */
void kv_unref(struct kv_item *item);                    /* NULL is allowed */
void kv_prefetch(const struct kv_item *item); /* kv_unref() follows soon. NULL is allowed */
bool kv_is_own(const struct kv_item *item);   /* own.h */
const uint8_t *kv_value(const struct kv_item *item);
struct state_kv kv_view(const struct kv_item *item);
uint64_t kv_cost(const struct kv_item *item); /* its part of kv_map.bytes; NULL: 0 */

RB_HEAD(kv_tree, kv_item);
RB_HEAD(kv_leased, kv_item);

struct kv_map {
    struct kv_tree tree;
    struct kv_leased leased; /* keys that have a lease: by lease, then by key */
    struct line_set lines;
    uint64_t count;
    uint64_t bytes;  /* keys and values, and STATE_KEY_COST for each key */
    uint64_t digest; /* sum of the items' hashes, so their order does not matter */
};

void kv_map_init(struct kv_map *m);
void kv_map_done(struct kv_map *m); /* it is empty afterwards */

/* Each of these returns NULL if there is no such item. */
struct kv_item *kv_find(const struct kv_map *m, const void *key, size_t key_size);
/* The first item with this key or a higher one, and the next item in key order. */
struct kv_item *kv_lower_bound(const struct kv_map *m, const void *key, size_t key_size);
struct kv_item *kv_next(struct kv_item *item);
/* The items of a span, and those of a lease, in key order. */
struct kv_item *kv_first_in(const struct kv_map *m, const struct span *span);
struct kv_item *kv_next_in(struct kv_item *item, const struct span *span);
struct kv_item *kv_first_leased(const struct kv_map *m, uint64_t lease);
struct kv_item *kv_leased_from(const struct kv_map *m, uint64_t lease, const void *key,
                               size_t key_size);
struct kv_item *kv_next_leased(struct kv_item *item);
/* The items of a span, backwards. */
struct kv_item *kv_last_in(const struct kv_map *m, const struct span *span);
struct kv_item *kv_previous_in(struct kv_item *item, const struct span *span);
/* The item of a span that was created first. Among those of one revision, it has the lowest key. */
struct kv_item *kv_oldest_in(const struct kv_map *m, const struct span *span);
uint64_t kv_count_in(const struct kv_map *m, const struct span *span);
uint64_t kv_count_own(const struct kv_map *m, const struct span *span); /* own.h. NULL: all */

/* Replaces one version of a key by another. `old` is NULL for a new key, and `item` is NULL for a
 * deletion. The map takes the caller's reference to `item`, and gives the caller its reference to
 * `old`. */
void kv_replace(struct kv_map *m, struct kv_item *old, struct kv_item *item);

/* Removes and releases an item that is no contestant, and leaves `count`, `bytes` and `digest` as they are. */
void kv_shed(struct kv_map *m, struct kv_item *item);

/* Adds a copy. -RD_ECORRUPT: the key exists already. */
int kv_restore(struct kv_map *m, const struct state_kv *kv);

#endif
