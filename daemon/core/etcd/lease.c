/* Calls on leases. */
#include "base/err.h"
#include "base/minmax.h"
#include "core/call/access.h"
#include "core/etcd/handlers.h"

/* ---- Grant and revoke ---- */

static uint64_t granted_ttl_s(const struct call *call)
{
    const Etcd__LeaseGrantRequest *request = call_request(call);

    return node_round_lease_ttl_s(call->calls->config.node,
                                  request->ttl > 0 ? (uint64_t)request->ttl * 1000 : 0);
}

static void reply_lease_granted(struct call *call)
{
    Etcd__LeaseResponse answer = ETCD__LEASE_RESPONSE__INIT;

    if (!etcd_end_call_if_failed(call)) {
        answer.header = etcd_new_header(call, call->result.revision);
        answer.id = (int64_t)call->lease;
        answer.ttl = (int64_t)granted_ttl_s(call);
        etcd_reply(call, &answer.base);
    }
}

void etcd_grant(struct call *call)
{
    const Etcd__LeaseGrantRequest *request = call_request(call);

    if (request->id < 0 || request->ttl > (int64_t)STATE_TTL_MAX_S) {
        etcd_fail(call, request->id < 0 ? ETCD_NEGATIVE_LEASE : ETCD_TTL_TOO_LARGE);
        return;
    }
    call->lease = request->id ? (uint64_t)request->id : call_random_lease_id(call);
    call->write_grants_lease = true;
    const struct state_op grant = {
        .type = STATE_OP_GRANT, .lease = call->lease, .ttl_s = granted_ttl_s(call)};
    call_write(call, state_txn_encode_single(NULL, &grant), reply_lease_granted);
}

static void revoke_now(struct call *call)
{
    call_revoke_lease(call, false, LOCK_END_RELEASED, etcd_reply_header);
}

void etcd_revoke(struct call *call)
{
    const Etcd__LeaseId *request = call_request(call);

    call->lease = (uint64_t)request->id;
    if (request->id <= 0) {
        etcd_fail(call, ETCD_NO_LEASE);
    } else if (user_has_key_prefix(call->user)) {
        call_read(call, revoke_now);
    } else {
        revoke_now(call);
    }
}

/* ---- Requests to the leader ---- */

/* Asks the leader to renew the call's lease or to report its remaining time, and continues with
 * `next`. Even a late client gets an election timeout for the answer. For a client that moves on to
 * other members, the first attempt ends as soon as it is clear that this node has lost its
 * leader. */
static void ask_leader_about_lease(struct call *call, enum node_request_kind what, call_step *next)
{
    const mono_ms now = call->calls->now;
    const mono_ms moves_at =
        call->started_at + CALL_NEEDS_LEADER_T * (mono_ms)call->calls->config.election_timeout_ms;

    if ((int64_t)call->lease <= 0) {
        call->lease_time = (struct peer_lease){0};
        call_yield(call, next);
        return;
    }
    if (etcd_try_redirect_renewal(call)) {
        return;
    }
    mono_ms ends = etcd_leader_wait_deadline(call);
    ends = ends > now ? ends : now + call->calls->config.election_timeout_ms;
    if (call->retries_elsewhere && now < moves_at) {
        ends = mono_earlier(ends, moves_at);
    }
    call_ask_node(call, what, mono_earlier(ends, call_deadline(call)), next);
}

/* Returns true if the leader has answered the request of ask_leader_about_lease(). Otherwise it
 * asks again while there is time, or fails the call, and returns false. */
static bool check_answer_or_retry(struct call *call, enum node_request_kind what, call_step *next)
{
    const struct call_engine *calls = call->calls;
    mono_ms ends = etcd_leader_wait_deadline(call);
    bool is_within_timeout = calls->now < call->started_at + call_answer_timeout(call);

    if (call->code != -RD_ENO_LEADER && call->code != -RD_ENO_QUORUM &&
        call->code != -RD_ETIMEOUT) {
        return !etcd_end_call_if_failed(call);
    }
    if (calls->now < ends || (is_within_timeout && (!ends || !calls->leaderless_since))) {
        call->sink->watch_for_disconnect(call->client);
        ask_leader_about_lease(call, what, next);
    } else {
        etcd_fail(call, ends && !call->frontend->is_draining ? ETCD_NO_LEADER : ETCD_TIMED_OUT);
    }
    return false;
}

/* Replies with the TTL of a renewed lease. A lease from before a loss of entries is reported as
 * gone, because the answer cannot say which of its keys were lost. */
static void reply_lease_renewed(struct call *call)
{
    if (check_answer_or_retry(call, ASK_RENEW, reply_lease_renewed)) {
        const uint64_t ttl_s = call->lease_time.predates_data_loss ? 0 : call->lease_time.ttl_s;

        etcd_clear_retry_timers(call->calls, call->lease);
        call_reply(call, &ttl_s);
    }
}

void etcd_renew(struct call *call)
{
    if (call_require_lease_access(call)) { /* without a read, which cannot wait for a leader */
        ask_leader_about_lease(call, ASK_RENEW, reply_lease_renewed);
    }
}

struct lease_key_list {
    struct call *call;
    ProtobufCBinaryData *items;
    uint32_t count, capacity;
};

static bool collect_lease_key(void *arg, const struct state_kv *kv)
{
    struct lease_key_list *keys = arg;

    keys->items = mem_grow(keys->items, keys->count, &keys->capacity, sizeof *keys->items);
    keys->items[keys->count++] = etcd_copy_bytes(keys->call, kv->key, kv->key_size);
    return keys->count <= STATE_EXAMINED_MAX;
}

/* Replies to LeaseTimeToLive. The time is rounded up and never 0, because LavinMQ needs the field,
 * and waits that long for the lease to end. */
static void reply_time_to_live(struct call *call)
{
    const Etcd__LeaseTimeToLiveRequest *request = call_request(call);
    Etcd__LeaseTimeToLiveResponse answer = ETCD__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    struct lease_key_list keys = {.call = call};
    uint64_t ms = call->lease_time.remaining_ms;
    bool wants_keys = request->keys && call->lease_time.ttl_s;

    if (!call_require_lease_access(call)) {
        return;
    }
    if (wants_keys) {
        state_each_key_of_lease(call_state(call), call->lease, collect_lease_key, &keys);
        (void)pool_adopt_block(&call->calls->scratch, keys.items);
    }
    if (keys.count > STATE_EXAMINED_MAX) {
        etcd_fail(call, ETCD_TOO_LARGE);
        return;
    }
    answer.header = etcd_current_header(call);
    answer.id = request->id;
    answer.ttl = call->lease_time.ttl_s ? (int64_t)((ms ? ms - 1 : 0) / 1000 + 1) : -1;
    answer.grantedttl = (int64_t)call->lease_time.ttl_s;
    answer.n_keys = keys.count;
    answer.keys = keys.items;
    etcd_reply(call, &answer.base);
}

static void on_ttl_answered(struct call *call)
{
    if (check_answer_or_retry(call, ASK_TIME, on_ttl_answered)) {
        call_read(call, reply_time_to_live);
    }
}

void etcd_time_to_live(struct call *call)
{
    const Etcd__LeaseTimeToLiveRequest *request = call_request(call);

    call->lease = (uint64_t)request->id;
    ask_leader_about_lease(call, ASK_TIME, on_ttl_answered);
}

/* ---- The list ---- */

static void reply_lease_list(struct call *call)
{
    const struct state *state = call_state(call);
    Etcd__LeaseLeasesResponse answer = ETCD__LEASE_LEASES_RESPONSE__INIT;

    if (state_lease_count(state) > STATE_EXAMINED_MAX) {
        etcd_fail(call, ETCD_TOO_LARGE);
        return;
    }
    answer.header = etcd_current_header(call);
    answer.leases = pool_pointer_array(&call->calls->scratch, state_lease_count(state));
    for (const struct state_lease *lease = state_lease_lower_bound(state, 0); lease;
         lease = state_lease_lower_bound(state, lease->id + 1)) {
        if (!lease->is_revoked && call_may_list_lease(call, lease->id)) {
            answer.leases[answer.n_leases] =
                etcd_new_scratch_message(call, &etcd__lease_id__descriptor);
            answer.leases[answer.n_leases++]->id = (int64_t)lease->id;
        }
    }
    etcd_reply(call, &answer.base);
}

void etcd_list_leases(struct call *call)
{
    call_read(call, reply_lease_list);
}
