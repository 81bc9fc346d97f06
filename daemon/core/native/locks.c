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
static struct lock_candidate *init_lock_candidate(struct call *call)
{
    const struct admin_request *r = native_request(call);
    struct lock_candidate *c = lock_candidate_begin(call, r->key->data, r->key->size);

    if (c) {
        c->queue_entry.counts_only_candidates = true;
        c->queue_entry.yields_when_asked = r->yields_when_asked;
        c->queue_entry.cannot_run =
            r->host_is_unfit || (r->yields_when_asked && native_member_is_drained(call));
        c->queue_entry.is_drainable = r->status_record_flags & CANDIDATE_DRAINABLE;
        c->queue_entry.is_pausable = r->status_record_flags & CANDIDATE_PAUSABLE;
        c->queue_entry.member =
            r->yields_when_asked ? call->calls->config.id : c->queue_entry.member;
    }
    return c;
}

static struct state_kv current_holder(const struct call *call)
{
    return lock_holder(call_state(call), native_request(call)->key);
}

/* Begins the call's JSON answer with the fields of the holder. The caller adds further fields, and
 * ends the object. */
static struct jw begin_holder_json(struct call *call, const struct state_kv *holder)
{
    struct jw json = jw_begin(call_text_buffer(call));

    jw_object(&json, NULL);
    lock_put_holder_fields(&json, call->calls->config.node, native_request(call)->key, holder);
    return json;
}

/* ---- A candidate for which raftd waits ---- */

static void refuse_lock_held(struct call *call)
{
    const struct state_kv holder = current_holder(call);
    struct buf *json = call_text_buffer(call);

    if (!call->sink->has_space_for_answer(call->client, holder.value_size) &&
        call_block_if_full(call, refuse_lock_held)) {
        call->sink->watch_for_disconnect(call->client);
        return;
    }
    buf_put_str(json, "{\"holder\":");
    lock_write_holder_json(json, call->calls->config.node, native_request(call)->key, &holder);
    buf_put_u8(json, '}');
    call_end_with_error(
        call, &(struct call_error){
                  .code = -RD_ECONFLICT,
                  .why = "another client holds the lock: ask again, or give a longer wait",
                  .json = buf_str(json)});
}

/* Answers that the client has won the lock. The answer is sent even if it is large, because a
 * client that does not learn of its win would block the lock. */
static void reply_lock_acquired(struct call *call)
{
    const struct state_kv holder = current_holder(call);
    struct jw json = begin_holder_json(call, &holder);

    jw_u64(&json, "ttl_ms", call->lease_time.ttl_s * 1000);
    jw_u64(&json, "remaining_ms", call->lease_time.remaining_ms);
    jw_object_end(&json);
    call_reply(call, json.out);
}

/* Refuses the call and returns true if a pause excludes this member from the lock. This is for a
 * client that cannot be asked to wait outside the queue. */
static bool refuse_if_pause_excludes(struct call *call)
{
    const struct lock_pause pause = native_find_pause(call);

    return pause_excludes_member(&pause, call->calls->config.id) &&
           native_refuse_if_paused(call, -RD_ECONFLICT, "so it cannot be taken here");
}

void native_lock(struct call *call)
{
    struct admin_request *r = native_request(call);

    r->ttl_ms = r->ttl_ms || r->lease ? r->ttl_ms : TTL_DEFAULT_MS;
    native_assign_new_lease_id(call);
    struct lock_candidate *c = init_lock_candidate(call);
    if (!c || refuse_if_pause_excludes(call)) {
        return;
    }
    c->ttl_s = r->ttl_ms / 1000;
    c->owns_lease = c->ttl_s > 0;
    c->wait_deadline = call->started_at + native_state(call)->options.lock_wait_ms;
    c->on_acquired = reply_lock_acquired;
    c->on_wait_timeout = refuse_lock_held;
    struct blob *value = blob_take(&r->value);
    lock_candidate_enter(call, value->data, value->size);
    blob_unref(value);
}

static void reply_after_unlock(struct call *call)
{
    call->code = call->code == -RD_ECONFLICT ? 0 : call->code;
    if (!call_end_if_failed(call)) {
        native_report_del(call_text_buffer(call), &call->result);
        native_reply(call);
    }
}

void native_unlock(struct call *call)
{
    struct state_kv own;

    if (!init_lock_candidate(call)) {
        return;
    }
    if (lock_queue_own_key(&call->candidate->queue_entry, call_state(call), &own) &&
        native_record_released_lock(call, &own) && native_refuse_if_holds_lock(call)) {
        return;
    }
    call_write(call, lock_queue_resign_txn(&call->candidate->queue_entry), reply_after_unlock);
}

/* ---- A candidate that asks again by itself. It leaves by the revocation of its lease ---- */

static void reply_after_queue_entry(struct call *call)
{
    if (!call_end_if_failed(call)) {
        native_report_put(call_text_buffer(call), call_state(call), 0, 0, &call->result);
        native_reply(call);
    }
}

/* Submits the transaction that joins the queue, with the candidate's status record. The flag
 * CANDIDATE_FLAG_CHOSEN is put only once, because a candidate joins again after a reload, and a
 * second put would be mistaken for the choice of a planned move. */
static void submit_queue_entry(struct call *call)
{
    const struct admin_request *r = native_request(call);
    struct lock_queue_entry queue = call->candidate->queue_entry;
    struct buf memory = BUF_INIT;
    struct state_txn more;
    struct internal_key key;

    state_txn_init(&more);
    native_put_status_record(call, 0, NULL, &memory, &more);
    if (queue.member && r->status_record_flags & CANDIDATE_STARTS &&
        !candidate_flags_find(call_state(call), call->lease).is_starting) {
        more.ops[more.ops_count++] =
            candidate_flag_op(STATE_OP_PUT, CANDIDATE_FLAG_CHOSEN, call->lease, &key);
    }
    queue.extra_ops = &more;
    struct blob *txn = lock_queue_enter_txn(&queue, r->value ? r->value->data : NULL,
                                            r->value ? r->value->size : 0, 0);
    buf_done(&memory);
    call_write(call, txn, reply_after_queue_entry);
}

static void reply_drained(struct call *call)
{
    struct jw json = jw_begin_object(call_text_buffer(call));

    native_put_drain_fields(call, true, &json);
    lock_put_pause(&json, call->calls->config.node, native_lock_name(call));
    jw_object_end(&json);
    native_reply(call);
}

static void enter_unless_evicted(struct call *call)
{
    lock_candidate_unless_evicted(call, submit_queue_entry);
}

void native_enter_lock_queue(struct call *call)
{
    if (native_must_stay_outside(call)) {
        reply_drained(call);
    } else if (init_lock_candidate(call) && !refuse_if_pause_excludes(call)) {
        native_write_unless_refused(call, native_leases_unsupported, enter_unless_evicted);
    }
}

/* Ends the call and returns true if its lease is evicted and its key still exists. An evicted
 * holder may take its time to stop, but a holder whose key is gone may not, so that one gets
 * another error. */
static bool refuse_if_evicted(struct call *call)
{
    struct state_kv own;

    return lock_queue_own_key(&call->candidate->queue_entry, call_state(call), &own) &&
           lock_candidate_end_if_evicted(call);
}

static void end_after_flag_write(struct call *call)
{
    call_reply(call, NULL);
}

/* Writes the updates that prepare_flag_updates() has prepared. It runs after the answer, which must
 * not wait for a disk. If the write fails, the next renewal repeats it. */
static void write_flag_updates(struct call *call)
{
    call_write(call, blob_take(&call->txn), end_after_flag_write);
}

/* Returns true if the call's client holds the lock and is starting its work again. A holder that is
 * leaving does not count, although its work does not run either. */
static bool is_holder_restarting(const struct call *call)
{
    const struct admin_request *r = native_request(call);

    return !r->work_is_running &&
           (r->status_record_flags & (CANDIDATE_STARTS | CANDIDATE_STOPPING | CANDIDATE_STUCK)) ==
               CANDIDATE_STARTS &&
           call->candidate->queue_entry.member && current_holder(call).lease == call->lease;
}

/* Prepares a write that updates the candidate's status record and flags, or skips differing
 * candidates. The write runs after the answer. `flags` are those that raftd adds to the status
 * record. */
static void prepare_flag_updates(struct call *call, uint32_t flags)
{
    const struct admin_request *r = native_request(call);
    struct buf memory = BUF_INIT;
    struct state_txn txn;
    struct internal_key key;

    state_txn_init(&txn);
    native_put_status_record(call, flags, r->value, &memory, &txn);
    if (candidate_flags_find(call_state(call), call->lease).is_starting
            ? r->work_is_running
            : is_holder_restarting(call)) {
        txn.ops[txn.ops_count++] =
            candidate_flag_op(r->work_is_running ? STATE_OP_DELETE : STATE_OP_PUT,
                              CANDIDATE_FLAG_CHOSEN, call->lease, &key);
    }
    call->txn = txn.ops_count ? state_txn_to_blob(&txn) : NULL;
    if (!call->txn && !(flags & CANDIDATE_OUTSIDE)) {
        call->txn = lock_queue_flag_update_txn(&call->candidate->queue_entry, call_state(call));
    }
    if (!call->txn && !(flags & CANDIDATE_OUTSIDE) && r->setup_hash) {
        call->txn = skip_mismatched_waiters_txn(call, native_lock_name(call));
    }
    call->cleanup_step = call->txn ? write_flag_updates : NULL;
    buf_done(&memory);
}

static void reply_candidate_status(struct call *call)
{
    const struct uuid cluster = calls_cluster(call->calls);
    struct raft_view view;
    struct state_kv own;

    if (call_end_if_failed(call) || refuse_if_evicted(call)) {
        return;
    }
    if (call->lease_time.ttl_s == 0 ||
        !lock_queue_own_key(&call->candidate->queue_entry, call_state(call), &own)) {
        call_fail(call, -RD_ENO_LEASE, lock_candidate_gone_text);
        return;
    }
    const struct state_kv holder = current_holder(call);
    struct jw json = jw_begin_object(call_text_buffer(call));
    lock_put_fields_for_candidate(&json, call->calls->config.node, native_request(call)->key,
                                  &holder);
    raft_view_get(node_raft(call->calls->config.node), &view);
    jw_bool(&json, "holds", holder.lease == call->lease);
    jw_u64(&json, "lease_remaining_ms", call->lease_time.ttl_s * 1000);
    jw_u64(&json, "term", view.term);
    jw_u64(&json, "node", call->calls->config.id);
    jw_str(&json, "cluster_id", UUID_TEXT(&cluster));
    native_put_candidate_status(call, &own, &holder, &json);
    jw_object_end(&json);
    if (holder.lease == call->lease) {
        call_record_renewal_delay(call);
    }
    prepare_flag_updates(call, 0);
    call_reply(call, json.out);
}

static void renew_candidate_lease(struct call *call)
{
    call_ask_node(call, ASK_RENEW, call_deadline(call), reply_candidate_status);
}

/* Renews a candidate's lease, and answers with its state in the queue. A read comes first, because
 * the answer says which candidate holds the lock now. */
void native_renew_candidate(struct call *call)
{
    if (init_lock_candidate(call)) {
        call_record_renewal(call);
        call_read(call, renew_candidate_lease);
    }
}

static void reply_outside_queue(struct call *call)
{
    if (call->code == 0 && call->lease_time.ttl_s == 0) {
        call_fail(call, -RD_ENO_LEASE, lock_candidate_gone_text);
    } else if (!call_end_if_failed(call) && !lock_candidate_end_if_evicted(call)) {
        prepare_flag_updates(call, CANDIDATE_OUTSIDE);
        reply_drained(call);
    }
}

void native_renew_outside_queue(struct call *call)
{
    if (init_lock_candidate(call)) {
        call_record_renewal(call);
        call_ask_node(call, ASK_RENEW, call_deadline(call), reply_outside_queue);
    }
}

/* ---- An observer ---- */

static void refuse_no_holder(struct call *call)
{
    if (!native_refuse_if_paused(call, -RD_ENOT_FOUND, "and has no holder")) {
        call_fail(call, -RD_ENOT_FOUND, lock_is_free);
    }
}

static void reply_holder(struct call *call)
{
    const struct state_kv holder = current_holder(call);

    if (holder.lease) {
        struct jw json = begin_holder_json(call, &holder);

        if (native_request(call)->status_record_flags) {
            native_put_setup_difference(call, &holder, &json);
        }
        jw_object_end(&json);
        native_reply(call);
    } else {
        refuse_no_holder(call);
    }
}

void native_get_holder(struct call *call)
{
    if (init_lock_candidate(call)) {
        call_read(call, reply_holder);
    }
}

static void watch_span(struct call *call, struct key_span span)
{
    const struct watch_options wish = {.span = span, .owner_token = call_watch_token(call)};

    call_add_watch(call, watch_open(state_watches(call_state(call)), &wish));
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
    watch_span(call, pauses_key_span(native_lock_name(call), &key));
    key.size = 0;
    if (!call->lease) {
        watch_span(call, status_record_key_span(native_lock_name(call), lease, &key));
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
    const struct cluster_stop stop = call->calls->cluster_stop;
    struct state_kv own;
    const uint64_t facts[] = {
        c.member,
        c.is_evicted,
        c.is_asked_to_yield || (!call->lease && noted & CANDIDATE_STOPPING),
        !call->lease && noted & CANDIDATE_STUCK,
        !call->lease &&
            lock_read_flags(call_state(call), native_lock_name(call), lease).is_down_while_paused,
        c.chosen_revision,
        native_find_pause(call).revision,
        (call->calls->is_drained || (call->lease && stop.bars_starts)) && lease != holder->lease,
        call->lease && stop.stops_locks,
        call->lease && lock_queue_own_key(&call->candidate->queue_entry, call_state(call), &own)};

    return hash64(lock_holder_hash(holder), facts, sizeof facts) | 1U;
}

/* Sends the lock's holder to a watcher whenever something has changed. Several changes between two
 * steps are sent as one. A candidate passes its lease, so that it learns of its own flags, and of
 * the loss of its key, before the next renewal. */
static void stream_holder_changes(struct call *call)
{
    if (call_block_if_full(call, stream_holder_changes)) {
        return;
    }
    const struct state_kv holder = current_holder(call);
    uint64_t lease = call->lease ? call->lease : holder.lease;
    lock_candidate_watch(call);
    watch_flags(call, lease);
    uint64_t mark = watched_state_hash(call, &holder, lease);
    if (native_state(call)->last_sent != mark) {
        struct buf *json = call_text_buffer(call);

        native_state(call)->last_sent = mark;
        lock_write_holder_json(json, call->calls->config.node, native_request(call)->key, &holder);
        call_send(call,
                  &(struct native_stream_update){.kind = NATIVE_NEWS_HOLDER, .holder_json = json});
    }
    native_wait_for_changes(call, 0, stream_holder_changes);
}

void native_watch_holder(struct call *call)
{
    native_state(call)->next_heartbeat_at =
        call->calls->now + native_state(call)->options.heartbeat_ms;
    if (init_lock_candidate(call)) {
        call_read(call, stream_holder_changes);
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
    struct jw json = begin_holder_json(call, &holder);

    jw_u64(&json, "ttl_ms", call->lease_time.ttl_s * 1000);
    jw_object_end(&json);
    native_reply(call);
}

/* Answers an eviction after its write. If the holder has left meanwhile, that counts as success. */
static void after_eviction_write(struct call *call)
{
    call->code = call->code == -RD_ECONFLICT || call->code == -RD_ENO_LEASE ? 0 : call->code;
    if (!call_end_if_failed(call)) {
        reply_evicted(call);
    }
}

bool native_find_holder(struct call *call, struct state_kv *holder)
{
    const struct admin_request *r = native_request(call);

    *holder = current_holder(call);
    if (!holder->lease) {
        refuse_no_holder(call);
        return false;
    }
    if (r->has_fence &&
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
        lock_read_flags(call_state(call), native_lock_name(call), holder.lease).is_stuck) {
        call_fail(call, -RD_EWOULD_LOSE_QUORUM,
                  "the holder cannot stop its work, which would continue beside the next holder. "
                  "raftctl locks says what is left: end that. If nothing of it can do harm, use "
                  "raftctl evict --force");
        return;
    }
    call->lease = holder.lease;
    call->lease_time.ttl_s = state_find_lease(call_state(call), holder.lease)->ttl_s;
    r->fence = holder.create_revision;
    blob_unref(r->value);
    r->value = blob_copy(holder.value, holder.value_size);
    if (call_require_lease_access(call)) {
        call_write(call, eviction_txn(&holder), after_eviction_write);
    }
}

void native_evict_holder(struct call *call)
{
    if (init_lock_candidate(call)) {
        call_read(call, evict_now);
    }
}
