/* Calls for elections and locks. */
#include "base/crc.h"
#include "base/err.h"
#include "core/call/lock_candidate.h"
#include "core/etcd/compile.h"
#include "core/etcd/handlers.h"

enum { UNRENEWED_TTL_MS = 60000 };

/* Sets up the call as a candidate or observer of the lock `name`. Returns NULL if that fails, in
 * which case the call has ended. */
static struct lock_candidate *begin_candidate(struct call *call, ProtobufCBinaryData name)
{
    if (name.len > STATE_NAME_MAX) {
        etcd_fail(call, ETCD_NAME_TOO_LONG);
        return NULL;
    }
    return lock_candidate_begin(call, name.data, name.len);
}

/* ---- A lock candidate ---- */

static void reply_lock_acquired(struct call *call)
{
    const struct lock_queue_entry *c = &call->candidate->queue_entry;
    Etcd__LeaderKey *key = etcd_new_scratch_message(call, &etcd__leader_key__descriptor);
    Etcd__CampaignResponse campaign = ETCD__CAMPAIGN_RESPONSE__INIT;
    Etcd__LockResponse lock = ETCD__LOCK_RESPONSE__INIT;

    campaign.header = lock.header = etcd_current_header(call);
    campaign.leader = key;
    key->key = lock.key = etcd_copy_bytes(call, c->own_key.bytes, c->own_key.size);
    key->name = etcd_borrow_bytes(key->key.data, c->prefix_size - 1U);
    key->rev = (int64_t)c->own_key.fence;
    key->lease = (int64_t)c->lease;
    etcd_reply(call, call->method->run == etcd_lock ? &lock.base : &campaign.base);
}

static void enter_lock_queue(struct call *call, ProtobufCBinaryData name, int64_t lease,
                             ProtobufCBinaryData value)
{
    if (lease < 0 || value.len > STATE_VALUE_MAX) {
        etcd_fail(call, lease < 0 ? ETCD_NO_LEASE : ETCD_TOO_LARGE);
        return;
    }
    call->lease = lease ? (uint64_t)lease : call_random_lease_id(call);
    struct lock_candidate *c = begin_candidate(call, name);
    if (c) {
        c->ttl_s = lease ? 0 : node_round_lease_ttl_s(call->calls->config.node, UNRENEWED_TTL_MS);
        c->on_acquired = reply_lock_acquired;
        lock_candidate_enter(call, value.data, value.len);
    }
}

void etcd_campaign(struct call *call)
{
    const Etcd__CampaignRequest *request = call_request(call);

    enter_lock_queue(call, request->name, request->lease, request->value);
}

void etcd_lock(struct call *call)
{
    const Etcd__LockRequest *request = call_request(call);

    enter_lock_queue(call, request->name, request->lease, (ProtobufCBinaryData){0});
}

/* ---- A holder ---- */

/* Runs `op` on `key`, and continues with the step `written`. If `fence` is not NULL, the write
 * applies only if the key's create revision still equals that fencing token. */
static void write_key_with_fence(struct call *call, ProtobufCBinaryData key, const int64_t *fence,
                                 struct state_op op, call_step *written)
{
    struct key_span span;
    enum etcd_failure failure = compile_span(key, (ProtobufCBinaryData){0}, call->user, &span);
    const struct state_compare has_fence = {.type = STATE_COMPARE_CREATE_REVISION,
                                            .key = span.key,
                                            .key_size = span.key_size,
                                            .operand = fence ? (uint64_t)*fence : 0};

    op.key = span.key;
    op.key_size = span.key_size;
    if (failure) {
        etcd_fail(call, failure);
    } else {
        call->txn = state_txn_encode_single(fence ? &has_fence : NULL, &op);
        call_write_if_allowed(call, written);
    }
}

static void reply_after_proclaim(struct call *call)
{
    if (call->code == -RD_ECONFLICT) {
        etcd_fail(call, ETCD_NOT_HOLDER);
    } else {
        etcd_reply_header(call);
    }
}

void etcd_proclaim(struct call *call)
{
    const Etcd__ProclaimRequest *request = call_request(call);
    const Etcd__LeaderKey *holder = request->leader;

    if (!holder || request->value.len > STATE_VALUE_MAX) {
        etcd_fail(call, holder ? ETCD_TOO_LARGE : ETCD_NO_LEADER_KEY);
    } else if (holder->lease < 0 || holder->rev == 0) {
        etcd_fail(call, holder->rev ? ETCD_NO_LEASE : ETCD_NOT_HOLDER);
    } else {
        const struct state_op put = {.type = STATE_OP_PUT,
                                     .flags = holder->lease ? 0 : STATE_IGNORE_LEASE,
                                     .value = request->value.data,
                                     .value_size = (uint32_t)request->value.len,
                                     .lease = (uint64_t)holder->lease};

        write_key_with_fence(call, holder->key, &holder->rev, put, reply_after_proclaim);
    }
}

void etcd_resign(struct call *call)
{
    const Etcd__LeaderKey *holder = ((const Etcd__ResignRequest *)call_request(call))->leader;

    if (holder) {
        write_key_with_fence(call, holder->key, &holder->rev,
                             (struct state_op){.type = STATE_OP_DELETE}, etcd_reply_header);
    } else {
        etcd_fail(call, ETCD_NO_LEADER_KEY);
    }
}

void etcd_unlock(struct call *call)
{
    const Etcd__UnlockRequest *request = call_request(call);

    write_key_with_fence(call, request->key, NULL, (struct state_op){.type = STATE_OP_DELETE},
                         etcd_reply_header);
}

/* ---- An observer ---- */

static const ProtobufCMessage *build_holder_response(struct call *call, struct state_kv holder,
                                                     uint64_t revision)
{
    Etcd__LeaderResponse *answer =
        etcd_new_scratch_message(call, &etcd__leader_response__descriptor);

    answer->header = etcd_new_header(call, revision);
    answer->kv = etcd_new_key_value(call, holder);
    return &answer->base;
}

static void reply_holder(struct call *call)
{
    struct state_kv holder;
    int code = lock_queue_holder(&call->candidate->queue_entry, call_state(call), 0, &holder);

    if (code) {
        call_end_with_error(call,
                            &(struct call_error){.code = code,
                                                 .protocol_error_code =
                                                     code == -RD_ENOT_FOUND ? ETCD_NO_HOLDER : 0});
    } else {
        etcd_reply(call, build_holder_response(call, holder, state_revision(call_state(call))));
    }
}

void etcd_get_election_leader(struct call *call)
{
    if (begin_candidate(call, ((const Etcd__LeaderRequest *)call_request(call))->name)) {
        call_read(call, reply_holder);
    }
}

struct observer { /* stored in call->own */
    uint64_t fence,
        holder_hash; /* fencing token and hash of the holder in the last message; 0 if none */
};

static void observe_next_change(struct call *call);

/* Sends the observer the holder at this revision, if the holder or its value has changed, and
 * continues with observe_next_change(). */
static void send_holder(struct call *call, uint64_t revision)
{
    struct observer *seen = call->handler_state;
    struct state_kv holder = {0};
    int code =
        lock_queue_holder(&call->candidate->queue_entry, call_state(call), revision, &holder);
    uint64_t holder_hash = code ? 0 : hash64(holder.mod_revision, holder.key, holder.key_size);

    if (code && code != -RD_ENOT_FOUND) {
        call_fail(call, code, NULL);
        return;
    }
    if (code == 0 && holder_hash != seen->holder_hash) {
        call_send(call, build_holder_response(call, holder, revision));
    }
    seen->fence = holder.create_revision;
    seen->holder_hash = holder_hash;
    call_yield(call, observe_next_change);
}

/* Handles the next change of the observed election. A key that was created after the holder's key
 * cannot change the holder, and is skipped. */
static void observe_next_change(struct call *call)
{
    const struct observer *seen = call->handler_state;
    uint64_t budget = CALL_STEP_CHANGES;
    struct watch_event event;

    if (call_block_if_full(call, observe_next_change)) {
        return;
    }
    enum watch_read_result found = watch_read(call->watches->watch, &budget, &event);
    if (found == WATCH_CANCELLED) {
        lock_candidate_watch(call);
        send_holder(call, state_revision(call_state(call)));
    } else if (found != WATCH_EVENT) {
        call_wait(call, observe_next_change);
    } else if (seen->fence &&
               (event.deleted ? event.previous : event.kv).create_revision > seen->fence) {
        call_yield(call, observe_next_change);
    } else {
        send_holder(call, event.kv.mod_revision);
    }
}

static void read_before_observing(struct call *call);

/* Sends the observer's first message after a linearizable read, or retries if the read has failed.
 * The message has to wait for a leader, because it must not name a former holder. */
static void send_first_holder(struct call *call)
{
    if (call->code) {
        call_sleep(call, call->calls->now + LOCK_CANDIDATE_RETRY_MS, read_before_observing);
    } else if (!call_block_if_full(call, send_first_holder)) {
        lock_candidate_watch(call);
        send_holder(call, state_revision(call_state(call)));
    }
}

static void read_before_observing(struct call *call)
{
    call_read_keeping_error(call, send_first_holder);
}

void etcd_observe_election(struct call *call)
{
    if (begin_candidate(call, ((const Etcd__LeaderRequest *)call_request(call))->name)) {
        (void)call_alloc_state(call, sizeof(struct observer), NULL);
        call->sink->watch_for_disconnect(call->client);
        read_before_observing(call);
    }
}
