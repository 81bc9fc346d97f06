#include "base/human.h"
#include "base/minmax.h"
#include "core/node/internal.h"
#include "core/state/walk.h"

enum {
    RESERVE_SHARE = 8, /* the reserve is the quota divided by this */
    RESERVE_MIN = 64 * 1024,
    FULL_SHARE = 100,                /* the quota is full if less than 1/FULL_SHARE of it is free */
    FULL_BYTES = 3 * STATE_KEY_COST, /* or if less is free than a small key with its lease needs */
};

static enum state_growth txn_growth_kind(const void *txn, size_t size)
{
    struct state_txn_effects summary;

    return state_txn_inspect(txn, size, &summary) ? STATE_GROWS_BY_KEY : summary.growth_kind;
}

/* Returns the size limit for a write of this kind. The less surely a write belongs to a failover,
 * the less of the reserve it may use. Internal flags have no limit, because a lease has only a
 * few. */
static uint64_t limit_for_growth_kind(uint64_t quota, enum state_growth growth)
{
    static const uint8_t quarters[] = {[STATE_GROWS_BY_CANDIDATE] = 4,
                                       [STATE_GROWS_BY_SESSION] = 2,
                                       [STATE_GROWS_FOR_LONG] = 1,
                                       [STATE_GROWS_BY_KEY] = 0};
    uint64_t reserve = max_u64(quota / RESERVE_SHARE, RESERVE_MIN);

    return growth == STATE_GROWS_BY_FLAGS ? UINT64_MAX : quota + reserve / 4 * quarters[growth];
}

uint64_t quota_limit_for_txn(const struct node *n, const struct blob *txn)
{
    return limit_for_growth_kind(n->config.state_bytes_max, txn_growth_kind(txn->data, txn->size));
}

uint64_t quota_learn_from_entry(struct node *n, raft_term term, const struct state_command *c)
{
    bool is_known = n->quota.term == term && n->quota.bytes == c->quota_bytes;

    if (!is_known && (c->quota_bytes == UINT64_MAX ||
                      txn_growth_kind(c->txn, c->txn_size) != STATE_GROWS_BY_KEY)) {
        return 0;
    }
    n->quota = (struct quota){term, c->quota_bytes};
    return c->quota_bytes;
}

static bool is_full(uint64_t used, uint64_t limit)
{
    return used + max_u64(limit / FULL_SHARE, FULL_BYTES) > limit;
}

bool node_quota_is_full(const struct node *n, struct buf *why)
{
    bool is_reported = n->quota.term && n->quota.term == state_term(n->state);
    uint64_t quota = is_reported ? n->quota.bytes : n->config.state_bytes_max;
    uint64_t used = state_bytes(n->state);

    if (!is_full(used, quota)) {
        return false;
    }
    buf_put_str(why, "the quota is full (");
    human_size(why, used);
    buf_put_str(why, " of ");
    human_size(why, quota);
    buf_printf(why,
               "), so new keys%s are refused: delete keys or leases, or raise "
               "storage.state_max_bytes on all nodes",
               is_full(used, limit_for_growth_kind(quota, STATE_GROWS_BY_CANDIDATE))
                   ? ", leases and locks"
               : is_full(used, limit_for_growth_kind(quota, STATE_GROWS_BY_SESSION)) ? " and leases"
                                                                                     : "");
    return true;
}
