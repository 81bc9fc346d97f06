/* The requests of lock candidates and of observers. */
#include "base/crc.h"
#include "base/err.h"
#include "core/call/access.h"
#include "core/call/lock_candidate.h"
#include "core/call/skip.h"
#include "core/native/handlers.h"
#include "core/native/lock.h"
#include "core/native/report.h"
#include "core/node/locks/eviction.h"
#include "core/state/internal_keys.h"
#include "core/state/status_record.h"

enum { TTL_DEFAULT_MS = 10000 };

/* Makes the call a candidate or observer of the lock in its request. Returns NULL if the user may
 * not use the lock, which ends the call. */
static struct lock_candidate *begin(struct call *call)
{
    const struct admin_request *r = native_request(call);
    struct lock_candidate *c = lock_candidate_begin(call, r->key->data, r->key->size);

    if (c) {
        c->queue.only_candidates = true;
        c->queue.yields = r->yields;
        c->queue.is_unfit = r->unfit || (r->yields && native_member_is_drained(call));
        c->queue.is_aware = r->record_flags & CANDIDATE_DRAINABLE;
        c->queue.is_pausable = r->record_flags & CANDIDATE_PAUSABLE;
        c->queue.member = r->yields ? call->calls->config.id : c->queue.member;
    }
    return c;
}

static struct state_kv holder_of(const struct call *call)
{
    return lock_holder(call_state(call), native_request(call)->key);
}

/* Begins the call's JSON answer with the fields of the holder. The caller adds further fields, and
 * ends the object. */
static struct jw put_holder(struct call *call, const struct state_kv *holder)
{
    struct jw json = jw_begin(call_text(call));

    jw_object(&json, NULL);
    lock_put_fields(&json, call->calls->config.node, native_request(call)->key, holder);
    return json;
}

/* ---- A candidate for which raftd waits ---- */

static void refuse_held(struct call *call)
{
    const struct state_kv holder = holder_of(call);
    struct buf *json = call_text(call);

    if (!call->sink->fits(call->client, holder.value_size) &&
        call_block_if_full(call, refuse_held)) {
        call->sink->hold(call->client);
        return;
    }
    buf_put_str(json, "{\"holder\":");
    lock_report(json, call->calls->config.node, native_request(call)->key, &holder);
    buf_put_u8(json, '}');
    call_end(call, &(struct call_error){
                       .code = -RD_ECONFLICT,
                       .why = "another client holds the lock: ask again, or give a longer wait",
                       .json = buf_str(json)});
}

/* Answers that the client has won the lock. The answer is sent even if it is large, because a
 * client that does not learn of its win would block the lock. */
static void reply_won(struct call *call)
{
    const struct state_kv holder = holder_of(call);
    struct jw json = put_holder(call, &holder);

    jw_u64(&json, "ttl_ms", call->time.ttl_s * 1000);
    jw_u64(&json, "remaining_ms", call->time.remaining_ms);
    jw_object_end(&json);
    call_reply(call, json.out);
}

/* Refuses the call and returns true if a pause excludes this member from the lock. This is for a
 * client that cannot be asked to wait outside the queue. */
static bool is_kept_out(struct call *call)
{
    const struct pause pause = native_pause_of(call);

    return pause_excludes(&pause, call->calls->config.id) &&
           native_refuse_paused(call, -RD_ECONFLICT, "so it cannot be taken here");
}

void native_lock(struct call *call)
{
    struct admin_request *r = native_request(call);

    r->ttl_ms = r->ttl_ms || r->lease ? r->ttl_ms : TTL_DEFAULT_MS;
    native_draw_lease(call);
    struct lock_candidate *c = begin(call);
    if (!c || is_kept_out(call)) {
        return;
    }
    c->ttl_s = r->ttl_ms / 1000;
    c->owns_lease = c->ttl_s > 0;
    c->wait_ends = call->began + native_of(call)->options.wait_ms;
    c->won = reply_won;
    c->lost = refuse_held;
    struct blob *value = blob_take(&r->value);
    lock_candidate_enter(call, value->data, value->size);
    blob_unref(value);
}

static void unlocked(struct call *call)
{
    call->code = call->code == -RD_ECONFLICT ? 0 : call->code;
    if (!call_failed(call)) {
        native_report_del(call_text(call), &call->result);
        native_reply(call);
    }
}

void native_unlock(struct call *call)
{
    struct state_kv own;

    if (!begin(call)) {
        return;
    }
    if (lock_queue_own_key(&call->candidate->queue, call_state(call), &own) &&
        native_record_release(call, &own) && native_protect_holder(call)) {
        return;
    }
    call_write(call, lock_queue_resign(&call->candidate->queue), unlocked);
}

/* ---- A candidate that asks again by itself. It leaves by the revocation of its lease ---- */

static void entered(struct call *call)
{
    if (!call_failed(call)) {
        native_report_put(call_text(call), call_state(call), 0, 0, &call->result);
        native_reply(call);
    }
}

/* Submits the transaction that joins the queue, with the candidate's status record. The flag
 * CANDIDATE_FLAG_CHOSEN is put only once, because a candidate joins again after a reload, and a
 * second put would be mistaken for the choice of a planned move. */
static void enter_now(struct call *call)
{
    const struct admin_request *r = native_request(call);
    struct lock_queue_entry queue = call->candidate->queue;
    struct buf memory = BUF_INIT;
    struct state_txn more;
    struct internal_key key;

    state_txn_init(&more);
    native_put_status_record(call, 0, NULL, &memory, &more);
    if (queue.member && r->record_flags & CANDIDATE_STARTS &&
        !candidate_flags_find(call_state(call), call->lease).is_starting) {
        more.ops[more.ops_count++] =
            candidate_flag_op(STATE_OP_PUT, CANDIDATE_FLAG_CHOSEN, call->lease, &key);
    }
    queue.extra_ops = &more;
    struct blob *txn = lock_queue_enter(&queue, r->value ? r->value->data : NULL,
                                        r->value ? r->value->size : 0, 0);
    buf_done(&memory);
    call_write(call, txn, entered);
}

static void reply_drained(struct call *call)
{
    struct jw json = jw_open(call_text(call));

    native_put_drained(call, &json);
    lock_put_pause(&json, call->calls->config.node, native_lock_name(call));
    jw_object_end(&json);
    native_reply(call);
}

static void enter_unless_evicted(struct call *call)
{
    lock_candidate_unless_evicted(call, enter_now);
}

void native_enter(struct call *call)
{
    if (native_is_drained(call)) {
        reply_drained(call);
    } else if (begin(call) && !is_kept_out(call)) {
        native_write_unless(call, native_lacks_leases, enter_unless_evicted);
    }
}

/* Ends the call and returns true if its lease is evicted and its key still exists. An evicted
 * holder may take its time to stop, but a holder whose key is gone may not, so that one gets
 * another error. */
static bool refuse_evicted(struct call *call)
{
    struct state_kv own;

    return lock_queue_own_key(&call->candidate->queue, call_state(call), &own) &&
           lock_candidate_is_evicted(call);
}

static void flags_written(struct call *call)
{
    call_reply(call, NULL);
}

/* Writes the updates that plan_flag_updates() has prepared. It runs after the answer, which must
 * not wait for a disk. If the write fails, the next renewal repeats it. */
static void write_flag_updates(struct call *call)
{
    call_write(call, blob_take(&call->txn), flags_written);
}

/* Returns true if the call's client holds the lock and is starting its work again. A holder that is
 * leaving does not count, although its work does not run either. */
static bool starts_again(const struct call *call)
{
    const struct admin_request *r = native_request(call);

    return !r->runs &&
           (r->record_flags & (CANDIDATE_STARTS | CANDIDATE_STOPPING | CANDIDATE_STUCK)) ==
               CANDIDATE_STARTS &&
           call->candidate->queue.member && holder_of(call).lease == call->lease;
}

/* Prepares a write that updates the candidate's status record and flags, or skips differing
 * candidates. The write runs after the answer. `flags` are those that raftd adds to the status
 * record. */
static void plan_flag_updates(struct call *call, uint32_t flags)
{
    const struct admin_request *r = native_request(call);
    struct buf memory = BUF_INIT;
    struct state_txn txn;
    struct internal_key key;

    state_txn_init(&txn);
    native_put_status_record(call, flags, r->value, &memory, &txn);
    if (candidate_flags_find(call_state(call), call->lease).is_starting ? r->runs
                                                                        : starts_again(call)) {
        txn.ops[txn.ops_count++] = candidate_flag_op(r->runs ? STATE_OP_DELETE : STATE_OP_PUT,
                                                     CANDIDATE_FLAG_CHOSEN, call->lease, &key);
    }
    call->txn = txn.ops_count ? state_txn_blob(&txn) : NULL;
    if (!call->txn && !(flags & CANDIDATE_OUTSIDE)) {
        call->txn = lock_queue_update_flag(&call->candidate->queue, call_state(call));
    }
    if (!call->txn && !(flags & CANDIDATE_OUTSIDE) && r->setup) {
        call->txn = skip_differing(call, native_lock_name(call));
    }
    call->undo = call->txn ? write_flag_updates : NULL;
    buf_done(&memory);
}

static void reply_candidate_status(struct call *call)
{
    const struct uuid cluster = calls_cluster(call->calls);
    struct raft_view view;
    struct state_kv own;

    if (call_failed(call) || refuse_evicted(call)) {
        return;
    }
    if (call->time.ttl_s == 0 ||
        !lock_queue_own_key(&call->candidate->queue, call_state(call), &own)) {
        call_fail(call, -RD_ENO_LEASE, lock_candidate_gone_text);
        return;
    }
    const struct state_kv holder = holder_of(call);
    struct jw json = jw_open(call_text(call));
    lock_put_fields_for_candidate(&json, call->calls->config.node, native_request(call)->key,
                                  &holder);
    raft_view_get(node_raft(call->calls->config.node), &view);
    jw_bool(&json, "holds", holder.lease == call->lease);
    jw_u64(&json, "lease_remaining_ms", call->time.ttl_s * 1000);
    jw_u64(&json, "term", view.term);
    jw_u64(&json, "node", call->calls->config.id);
    jw_str(&json, "cluster_id", UUID_TEXT(&cluster));
    native_put_candidate_status(call, &own, &holder, &json);
    jw_object_end(&json);
    if (holder.lease == call->lease) {
        call_record_delay(call);
    }
    plan_flag_updates(call, 0);
    call_reply(call, json.out);
}

static void renew(struct call *call)
{
    call_ask(call, ASK_RENEW, call_deadline(call), reply_candidate_status);
}

/* Renews a candidate's lease, and answers with its state in the queue. A read comes first, because
 * the answer says which candidate holds the lock now. */
void native_hold(struct call *call)
{
    if (begin(call)) {
        call_record_renewal(call);
        call_read(call, renew);
    }
}

static void reply_outside_queue(struct call *call)
{
    if (call->code == 0 && call->time.ttl_s == 0) {
        call_fail(call, -RD_ENO_LEASE, lock_candidate_gone_text);
    } else if (!call_failed(call) && !lock_candidate_is_evicted(call)) {
        plan_flag_updates(call, CANDIDATE_OUTSIDE);
        reply_drained(call);
    }
}

void native_note(struct call *call)
{
    if (begin(call)) {
        call_record_renewal(call);
        call_ask(call, ASK_RENEW, call_deadline(call), reply_outside_queue);
    }
}

/* ---- An observer ---- */

static void refuse_free(struct call *call)
{
    if (!native_refuse_paused(call, -RD_ENOT_FOUND, "and has no holder")) {
        call_fail(call, -RD_ENOT_FOUND, lock_is_free);
    }
}

static void reply_holder(struct call *call)
{
    const struct state_kv holder = holder_of(call);

    if (holder.lease) {
        struct jw json = put_holder(call, &holder);

        if (native_request(call)->record_flags) {
            native_put_difference(call, &holder, &json);
        }
        jw_object_end(&json);
        native_reply(call);
    } else {
        refuse_free(call);
    }
}

void native_holder(struct call *call)
{
    if (begin(call)) {
        call_read(call, reply_holder);
    }
}

static void watch_span(struct call *call, struct span span)
{
    const struct watch_options wish = {.span = span, .token = call_watch_token(call)};

    call_watch(call, watch_open(state_watches(call_state(call)), &wish));
}

/* Replaces the call's watches on the flags of `lease` and on the lock's pause. The first watch, on
 * the queue, stays. Only an observer also watches the status record, because a candidate knows its
 * own. */
static void watch_flags(struct call *call, uint64_t lease)
{
    struct internal_key bounds[2];
    struct buf key = BUF_INIT;

    for (uint32_t i = 1; i < call->watches_count; i++) {
        call_unwatch(&call->watches[i]);
    }
    watch_span(call, candidate_flags_span(lease, bounds));
    watch_span(call, pauses_span(native_lock_name(call), &key));
    key.size = 0;
    if (!call->lease) {
        watch_span(call, status_record_span(native_lock_name(call), lease, &key));
    }
    buf_done(&key);
}

/* Returns a nonzero hash of everything that a lock's watcher acts on, to detect changes. A drain
 * does not change it for the holder, so that a move can choose the successor first. */
static uint64_t watched_state_hash(const struct call *call, const struct state_kv *holder,
                                   uint64_t lease)
{
    const struct candidate_flags c = candidate_flags_find(call_state(call), lease);
    const uint32_t noted =
        status_record_find(call_state(call), native_lock_name(call), lease).flags;
    struct state_kv own;
    const uint64_t facts[] = {
        c.member,
        c.is_evicted,
        c.is_asked || (!call->lease && noted & CANDIDATE_STOPPING),
        !call->lease && noted & CANDIDATE_STUCK,
        !call->lease && lock_flags_of(call_state(call), native_lock_name(call), lease).is_down,
        c.chosen_at,
        native_pause_of(call).revision,
        call->calls->is_drained && lease != holder->lease,
        call->lease && lock_queue_own_key(&call->candidate->queue, call_state(call), &own)};

    return hash64(lock_holder_hash(holder), facts, sizeof facts) | 1U;
}

/* Sends the lock's holder to a watcher whenever something has changed. Several changes between two
 * steps are sent as one. A candidate passes its lease, so that it learns of its own flags, and of
 * the loss of its key, before the next renewal. */
static void follow(struct call *call)
{
    if (call_block_if_full(call, follow)) {
        return;
    }
    const struct state_kv holder = holder_of(call);
    uint64_t lease = call->lease ? call->lease : holder.lease;
    lock_candidate_watch(call);
    watch_flags(call, lease);
    uint64_t mark = watched_state_hash(call, &holder, lease);
    if (native_of(call)->last_sent != mark) {
        struct buf *json = call_text(call);

        native_of(call)->last_sent = mark;
        lock_report(json, call->calls->config.node, native_request(call)->key, &holder);
        call_send(call, &(struct native_news){.topic = NATIVE_NEWS_HOLDER, .holder = json});
    }
    native_wait_for_changes(call, 0, follow);
}

void native_watch_holder(struct call *call)
{
    native_of(call)->beat_at = call->calls->now + native_of(call)->options.beat_ms;
    if (begin(call)) {
        call_read(call, follow);
    }
}

/* ---- Eviction ---- */

static void reply_evicted(struct call *call)
{
    const struct admin_request *r = native_request(call);
    const struct state_kv holder = {.value = r->value->data,
                                    .value_size = r->value->size,
                                    .create_revision = r->fence,
                                    .lease = call->lease};
    struct jw json = put_holder(call, &holder);

    jw_u64(&json, "ttl_ms", call->time.ttl_s * 1000);
    jw_object_end(&json);
    native_reply(call);
}

/* Answers an eviction after its write. If the holder has left meanwhile, that counts as success. */
static void evicted(struct call *call)
{
    call->code = call->code == -RD_ECONFLICT || call->code == -RD_ENO_LEASE ? 0 : call->code;
    if (!call_failed(call)) {
        reply_evicted(call);
    }
}

bool native_find_holder(struct call *call, struct state_kv *holder)
{
    const struct admin_request *r = native_request(call);

    *holder = holder_of(call);
    if (!holder->lease) {
        refuse_free(call);
        return false;
    }
    if (r->fence_set &&
        !lock_fence_matches(call_state(call), r->key, r->fence, call->why, sizeof call->why)) {
        call_fail(call, -RD_ESTALE_FENCE, call->why);
        return false;
    }
    return true;
}

static void evict_now(struct call *call)
{
    struct admin_request *r = native_request(call);
    struct state_kv holder;

    if (!native_find_holder(call, &holder)) {
        return;
    }
    if (!r->force &&
        lock_flags_of(call_state(call), native_lock_name(call), holder.lease).is_stuck) {
        call_fail(call, -RD_EWOULD_LOSE_QUORUM,
                  "the holder cannot stop its work, which would continue beside the next holder. "
                  "raftctl locks says what is left: end that. If nothing of it can do harm, use "
                  "raftctl evict --force");
        return;
    }
    call->lease = holder.lease;
    call->time.ttl_s = state_lease(call_state(call), holder.lease)->ttl_s;
    r->fence = holder.create_revision;
    blob_unref(r->value);
    r->value = blob_copy(holder.value, holder.value_size);
    if (call_may_use_lease(call)) {
        call_write(call, eviction_txn(&holder), evicted);
    }
}

void native_evict(struct call *call)
{
    if (begin(call)) {
        call_read(call, evict_now);
    }
}
