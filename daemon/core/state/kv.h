/* kv.h - the ordered map behind the state: keys in byte order, with their values and revisions.
 *
 * It is a red-black tree: a write takes O(log n), and listing k keys takes O(log n + k). Counting
 * the keys of a span, or finding its oldest key, takes O(log n). A second tree finds the keys of a
 * lease, and queue_index.h finds the candidates of a lock. Each write also updates two sums: the
 * size of the map, which the quota limits, and the digest of all keys. Only for this directory.
 *
 * Threads: one map, one thread. Ownership: an item is one version of a key, and never changes. The
 * map, the history and answers share it by counting references. */
#ifndef RAFTD_CORE_STATE_KV_H
#define RAFTD_CORE_STATE_KV_H

#include "core/state/queue_index.h"

struct kv_item {
    RB_ENTRY(kv_item) lease_link;
    uint64_t create_revision, mod_revision;
    uint64_t version;
    uint64_t lease;                  /* 0: none */
    uint64_t hash;                   /* its part of the digest */
    RB_ENTRY(kv_item) key_tree_link; /* close to the key, because a search reads both */
    uint64_t subtree_oldest;         /* the lowest create revision in this item's subtree */
    uint32_t subtree_count;          /* the number of keys in this item's subtree */
    uint32_t refs;
    uint32_t value_size;
    uint16_t key_size;
    uint8_t key[]; /* the value follows it */
};

uint64_t kv_hash(const struct state_kv *kv);            /* returns the key's part of the digest */
struct kv_item *kv_item_new(const struct state_kv *kv); /* copies `kv`; returns one reference */
struct kv_item *kv_ref(struct kv_item *item);           /* NULL returns NULL */
void kv_unref(struct kv_item *item);                    /* NULL is allowed */
void kv_prefetch(const struct kv_item *item);    /* prepares for kv_unref(); NULL is allowed */
bool kv_is_internal(const struct kv_item *item); /* true for an internal key (internal_keys.h) */
const uint8_t *kv_value(const struct kv_item *item);
struct state_kv kv_item_view(const struct kv_item *item);
uint64_t kv_quota_bytes(const struct kv_item *item); /* its part of kv_map.bytes; NULL: 0 */

RB_HEAD(kv_tree, kv_item);
RB_HEAD(kv_leased, kv_item);

struct kv_map {
    struct kv_tree tree;
    struct kv_leased lease_tree; /* keys that have a lease: by lease, then by key */
    struct queue_index lock_queues;
    uint64_t count;
    uint64_t bytes;  /* keys and values, and STATE_KEY_COST for each key */
    uint64_t digest; /* sum of the items' hashes, so their order does not matter */
};

void kv_map_init(struct kv_map *m);
void kv_map_done(struct kv_map *m); /* the map is empty afterwards */

/* Returns the item with this key. Like the lookups below, it returns NULL if there is no such
 * item. */
struct kv_item *kv_find(const struct kv_map *m, const void *key, size_t key_size);
/* kv_lower_bound() returns the first item with this key or a higher one, and kv_next() the next
 * item in key order. */
struct kv_item *kv_lower_bound(const struct kv_map *m, const void *key, size_t key_size);
struct kv_item *kv_next(struct kv_item *item);
/* These functions iterate in key order over the items of a span, or of a lease. */
struct kv_item *kv_first_in_span(const struct kv_map *m, const struct key_span *span);
struct kv_item *kv_next_in_span(struct kv_item *item, const struct key_span *span);
struct kv_item *kv_first_leased(const struct kv_map *m, uint64_t lease);
struct kv_item *kv_first_leased_from_key(const struct kv_map *m, uint64_t lease, const void *key,
                                         size_t key_size);
struct kv_item *kv_next_leased(struct kv_item *item);
/* These two functions iterate backwards over the items of a span. */
struct kv_item *kv_last_in_span(const struct kv_map *m, const struct key_span *span);
struct kv_item *kv_previous_in_span(struct kv_item *item, const struct key_span *span);
/* Returns the item of a span that was created first. Among those of one revision, the lowest key
 * wins. */
struct kv_item *kv_oldest_in_span(const struct kv_map *m, const struct key_span *span);
uint64_t kv_count_in_span(const struct kv_map *m, const struct key_span *span);
/* counts internal keys (internal_keys.h); `span` may be NULL */
uint64_t kv_count_internal(const struct kv_map *m, const struct key_span *span);

/* Replaces one version of a key by another. `old` is NULL for a new key, and `item` is NULL for a
 * deletion. The map takes the caller's reference to `item`, and gives the caller its reference to
 * `old`. */
void kv_replace(struct kv_map *m, struct kv_item *old, struct kv_item *item);

/* Removes and releases an item without updating `count`, `bytes` and `digest`. The item must not be
 * a lock candidate's key. */
void kv_remove_unaccounted(struct kv_map *m, struct kv_item *item);

/* Adds a copy of `kv` to the map. Returns 0, or -RD_ECORRUPT if the key already exists. */
int kv_insert_copy(struct kv_map *m, const struct state_kv *kv);

#endif
