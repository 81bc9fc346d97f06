#include "core/node/locks/eviction.h"

#include "core/node/locks/lock_queue.h"
#include "core/state/internal_keys.h"
#include "core/state/permit.h"

struct blob *eviction_txn(const struct state_kv *holder)
{
    struct internal_key key;
    struct state_txn txn;

    state_txn_init(&txn);
    lock_queue_require_key(holder, &txn);
    txn.ops[txn.ops_count++] =
        candidate_flag_op(STATE_OP_PUT, CANDIDATE_FLAG_EVICTED, holder->lease, &key);
    return state_txn_to_blob(&txn);
}

/* ---- After a loss of entries ---- */

static bool detect_candidate(void *is_candidate, const struct state_kv *kv)
{
    *(bool *)is_candidate = state_candidate_prefix_size(kv) > 0;
    return !*(bool *)is_candidate;
}

static void evict_if_candidate(struct state *state, uint64_t lease, struct state_rows *rows)
{
    struct internal_key key;
    const struct state_op put =
        candidate_flag_op(STATE_OP_PUT, CANDIDATE_FLAG_EVICTED, lease, &key);
    bool is_candidate = false;

    state_each_key_of_lease(state, lease, detect_candidate, &is_candidate);
    if (is_candidate) {
        state_write_without_entry(state, &put, rows);
    }
}

void eviction_after_data_loss(struct state *s, uint64_t revision, struct state_rows *rows)
{
    for (const struct state_lease *lease = state_lease_lower_bound(s, 0); lease;
         lease = state_lease_lower_bound(s, lease->id + 1)) {
        evict_if_candidate(s, lease->id, rows);
    }
    permit_drop(s, rows);
    if (state_level(s) > 1) {
        internal_record_data_loss(s, revision, rows);
    }
    state_skip_revisions(s, revision - state_revision(s), rows);
}
