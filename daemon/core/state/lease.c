#include "core/state/lease.h"

#include "base/crc.h"
#include "base/mem.h"

static const uint64_t LEASE_SEED = 0x6c656173652d2d31U; /* never change it: the digest is stored */

struct lease_item {
    RB_ENTRY(lease_item) link;
    struct state_lease lease;
};

static int compare_by_id(const struct lease_item *a, const struct lease_item *b)
{
    return TREE_ORDER(a->lease.id, b->lease.id);
}

TREE_FUNCTIONS(lease_tree, lease_item, link, compare_by_id)
TREE_CLEAR(lease_tree, lease_item, link, mem_free)

void lease_set_done(struct lease_set *set)
{
    lease_tree_clear(&set->tree);
}

const struct state_lease *lease_lower_bound(const struct lease_set *set, uint64_t id)
{
    struct lease_tree tree = set->tree; /* the search changes nothing, but takes no const */
    struct lease_item wanted = {.lease.id = id};
    const struct lease_item *item = RB_NFIND(lease_tree, &tree, &wanted);

    return item ? &item->lease : NULL;
}

const struct state_lease *lease_find(const struct lease_set *set, uint64_t id)
{
    const struct state_lease *lease = lease_lower_bound(set, id);

    return lease && lease->id == id ? lease : NULL;
}

uint64_t lease_hash(const struct state_lease *lease)
{
    uint64_t hash = hash64_mix(hash64_mix(LEASE_SEED, lease->id), lease->is_revoked);

    return hash64_mix(hash64_mix(hash, lease->ttl_s), lease->grant_index);
}

void lease_put(struct lease_set *set, struct state_lease lease)
{
    struct lease_item wanted = {.lease = lease};
    struct lease_item *old = RB_FIND(lease_tree, &set->tree, &wanted);

    if (old) {
        set->count--;
        set->digest -= lease_hash(&old->lease);
        RB_REMOVE(lease_tree, &set->tree, old);
        mem_free(old);
    }
    if (lease.ttl_s > 0) {
        set->count++;
        set->digest += lease_hash(&lease);
        RB_INSERT(lease_tree, &set->tree, mem_dup(&wanted, sizeof wanted));
    }
}
