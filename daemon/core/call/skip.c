#include "core/call/skip.h"

#include "core/node/locks/lock_queue.h"
#include "core/state/internal_keys.h"
#include "core/state/status_record.h"

void skip_read_waiters(const struct call *call, struct lock_waiters *queue)
{
    struct state_kv next = queue->holder;

    queue->count = 0;
    while ((queue->has_more =
                state_candidate_after(call_state(call), next.key, next.key_size, &next)) &&
           queue->count < LOCK_WAITING_MAX) {
        queue->waiting[queue->count++] = next;
    }
}

/* Returns true if a candidate may be skipped by deleting its key. Its client must have promised to
 * rejoin the queue, as `raftctl lock` does. Another client would fail without its key, or even
 * believe that it holds the lock. An evicted candidate stays, because it may have held the lock in
 * lost entries. */
bool skip_is_allowed(const struct call *call, const struct state_kv *candidate)
{
    return standby_yields_when_asked(call_state(call), candidate) &&
           !lease_is_evicted(call_state(call), candidate->lease);
}

void skip_begin_txn(const struct lock_waiters *queue, struct state_txn *txn)
{
    state_txn_init(txn);
    lock_queue_require_key(&queue->holder, txn);
}

void skip_add_to_txn(const struct state_kv *skipped, struct state_txn *txn)
{
    txn->compares[txn->compares_count++] =
        (struct state_compare){.type = STATE_COMPARE_MOD_REVISION,
                               .key = skipped->key,
                               .key_size = skipped->key_size,
                               .operand = skipped->mod_revision};
    txn->ops[txn->ops_count++] = (struct state_op){
        .type = STATE_OP_DELETE, .key = skipped->key, .key_size = skipped->key_size};
}

/* ---- Candidates that differ from the holder ---- */

/* Returns the last waiting candidate that is known to have the holder's addresses and units, and
 * can take over. Returns the first waiting candidate if there is none. */
static const struct state_kv *last_waiter_like_holder(const struct lock_waiters *queue,
                                                      struct cursor name,
                                                      struct standby_facts *facts)
{
    for (uint32_t i = queue->count; i-- > 1;) {
        const struct state_kv *kv = &queue->waiting[i];

        if (status_record_find(node_state(facts->node), name, kv->lease).flags &&
            !(standby_obstacles(facts, kv, 0) & (STANDBY_KNOWN | STANDBY_DIFFERS))) {
            return kv;
        }
    }
    return queue->waiting;
}

/* Returns a transaction that skips candidates that differ from the holder, or NULL. It has no
 * effect once the holder is asked to step down, even while it is under way, because a planned move
 * may have chosen one of them. */
struct blob *skip_mismatched_waiters_txn(const struct call *call, struct cursor name)
{
    const struct state *state = call_state(call);
    struct lock_waiters queue = {.holder = state_lock_queue(state, name.data, name.left).holder};
    struct standby_facts facts = call_standby_facts(call);
    struct internal_key key;
    struct state_txn txn;

    if (candidate_flags_find(state, queue.holder.lease).is_asked_to_yield) {
        return NULL;
    }
    const struct state_op asked =
        candidate_flag_op(STATE_OP_PUT, CANDIDATE_FLAG_ASKED, queue.holder.lease, &key);
    skip_read_waiters(call, &queue);
    skip_begin_txn(&queue, &txn);
    txn.compares[txn.compares_count++] = (struct state_compare){
        .type = STATE_COMPARE_VERSION, .key = asked.key, .key_size = asked.key_size};
    const struct state_kv *alike = last_waiter_like_holder(&queue, name, &facts);
    for (const struct state_kv *kv = queue.waiting; kv < alike; kv++) {
        if (standby_obstacles(&facts, kv, 0) & STANDBY_DIFFERS && skip_is_allowed(call, kv)) {
            skip_add_to_txn(kv, &txn);
        }
    }
    return txn.ops_count ? state_txn_to_blob(&txn) : NULL;
}

/* ---- Before a release ---- */

/* Runs `next`, after a read if this node has just lost a member or its leader. The last entries of
 * a lost member may not be applied here yet. An ordinary release does not read, and a release
 * without a leader would wait anyway. */
void skip_read_first_if_lagging(struct call *call, call_step *next)
{
    const mono_ms limit = call->calls->now + call->calls->config.election_timeout_ms;
    const struct standby_facts facts = call_standby_facts(call);
    const bool may_read = facts.has_quorum_contact;
    bool may_lag = call->calls->leaderless_since != 0;

    for (uint32_t i = 0; i < facts.health.count; i++) {
        may_lag =
            may_lag || node_link_just_dropped(facts.node, facts.health.members[i].id, facts.now);
    }
    if (may_read && may_lag) {
        call_ask_node(call, ASK_READ, mono_earlier(limit, call_deadline(call)), next);
    } else {
        next(call);
    }
}

/* Returns true if a release should skip this candidate because its member is unavailable. A
 * candidate that is itself unfit is not skipped, because it learns of its turn and gives the lock
 * up. */
static bool is_waiter_unavailable(const struct call *call, struct standby_facts *facts,
                                  const struct state_kv *candidate)
{
    return skip_is_allowed(call, candidate) &&
           standby_obstacles(facts, candidate, 0) & (STANDBY_UNAVAILABLE | STANDBY_MEMBER_UNLINKED);
}

/* Returns a transaction that skips the unavailable candidates directly behind the call's holder, or
 * NULL. Even the last candidate is skipped, because it would block each candidate that joins within
 * its TTL. */
static struct blob *skip_unavailable_txn(const struct call *call, struct cursor name)
{
    struct lock_waiters queue = {
        .holder = state_lock_queue(call_state(call), name.data, name.left).holder};
    struct standby_facts facts = call_standby_facts(call);
    struct state_txn txn;

    if (queue.holder.lease != call->lease || !facts.has_quorum_contact) {
        return NULL;
    }
    skip_read_waiters(call, &queue);
    skip_begin_txn(&queue, &txn);
    for (uint32_t i = 0; i < queue.count && is_waiter_unavailable(call, &facts, &queue.waiting[i]);
         i++) {
        skip_add_to_txn(&queue.waiting[i], &txn);
    }
    return txn.ops_count ? state_txn_to_blob(&txn) : NULL;
}

void skip_unavailable_waiters(struct call *call, struct cursor name, call_step *next)
{
    struct blob *txn = skip_unavailable_txn(call, name);

    if (txn) {
        call_write(call, txn, next);
    } else {
        next(call);
    }
}
