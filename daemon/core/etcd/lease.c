/* Calls on leases. */
#include "base/err.h"
#include "base/minmax.h"
#include "core/call/access.h"
#include "core/etcd/handlers.h"

/* ---- Grant and revoke ---- */

static uint64_t ttl_of(const struct call *call)
{
    const Etcd__LeaseGrantRequest *request = call_request(call);

    return node_lease_ttl_s(call->calls->config.node,
                            request->ttl > 0 ? (uint64_t)request->ttl * 1000 : 0);
}

static void granted(struct call *call)
{
    Etcd__LeaseResponse answer = ETCD__LEASE_RESPONSE__INIT;

    if (!etcd_failed(call)) {
        answer.header = etcd_header(call, call->result.revision);
        answer.id = (int64_t)call->lease;
        answer.ttl = (int64_t)ttl_of(call);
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
    call->lease = request->id ? (uint64_t)request->id : call_draw_lease(call);
    call->grants = true;
    const struct state_op grant = {
        .type = STATE_OP_GRANT, .lease = call->lease, .ttl_s = ttl_of(call)};
    call_write(call, state_txn_of(NULL, &grant), granted);
}

static void revoke_now(struct call *call)
{
    call_revoke(call, false, LOCK_END_RELEASED, etcd_reply_header);
}

void etcd_revoke(struct call *call)
{
    const Etcd__LeaseId *request = call_request(call);

    call->lease = (uint64_t)request->id;
    if (request->id <= 0) {
        etcd_fail(call, ETCD_NO_LEASE);
    } else if (user_is_confined(call->user)) {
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
static void ask_leader(struct call *call, enum call_ask what, call_step *next)
{
    const mono_ms now = call->calls->now;
    const mono_ms moves_at =
        call->began + CALL_NEEDS_LEADER_T * (mono_ms)call->calls->config.election_timeout_ms;

    if ((int64_t)call->lease <= 0) {
        call->time = (struct peer_lease){0};
        call_yield(call, next);
        return;
    }
    if (etcd_turns_renewal_away(call)) {
        return;
    }
    mono_ms ends = etcd_leader_wait_deadline(call);
    ends = ends > now ? ends : now + call->calls->config.election_timeout_ms;
    if (call->retries_elsewhere && now < moves_at) {
        ends = mono_earlier(ends, moves_at);
    }
    call_ask(call, what, mono_earlier(ends, call_deadline(call)), next);
}

/* Returns true if the leader has answered the request of ask_leader(). Otherwise it asks again
 * while there is time, or fails the call, and returns false. */
static bool is_answered(struct call *call, enum call_ask what, call_step *next)
{
    const struct calls *calls = call->calls;
    mono_ms ends = etcd_leader_wait_deadline(call);
    bool is_within_timeout = calls->now < call->began + call_answer_timeout(call);

    if (call->code != -RD_ENO_LEADER && call->code != -RD_ENO_QUORUM &&
        call->code != -RD_ETIMEOUT) {
        return !etcd_failed(call);
    }
    if (calls->now < ends || (is_within_timeout && (!ends || !calls->leaderless_since))) {
        call->sink->hold(call->client);
        ask_leader(call, what, next);
    } else {
        etcd_fail(call, ends && !call->frontend->is_draining ? ETCD_NO_LEADER : ETCD_TIMED_OUT);
    }
    return false;
}

/* Replies with the TTL of a renewed lease. A lease from before a loss of entries is reported as
 * gone, because the answer cannot say which of its keys were lost. */
static void renewed(struct call *call)
{
    if (is_answered(call, ASK_RENEW, renewed)) {
        const uint64_t ttl_s = call->time.is_outdated ? 0 : call->time.ttl_s;

        etcd_forget_retries(call->calls, call->lease);
        call_reply(call, &ttl_s);
    }
}

void etcd_renew(struct call *call)
{
    if (call_may_use_lease(call)) { /* without a read, which cannot wait for a leader */
        ask_leader(call, ASK_RENEW, renewed);
    }
}

struct lease_key_list {
    struct call *call;
    ProtobufCBinaryData *items;
    uint32_t count, capacity;
};

static bool add_key(void *arg, const struct state_kv *kv)
{
    struct lease_key_list *keys = arg;

    keys->items = mem_grow(keys->items, keys->count, &keys->capacity, sizeof *keys->items);
    keys->items[keys->count++] = etcd_copy(keys->call, kv->key, kv->key_size);
    return keys->count <= STATE_EXAMINED_MAX;
}

/* Replies to LeaseTimeToLive. The time is rounded up and never 0, because LavinMQ needs the field,
 * and waits that long for the lease to end. */
static void reply_time(struct call *call)
{
    const Etcd__LeaseTimeToLiveRequest *request = call_request(call);
    Etcd__LeaseTimeToLiveResponse answer = ETCD__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    struct lease_key_list keys = {.call = call};
    uint64_t ms = call->time.remaining_ms;
    bool wants_keys = request->keys && call->time.ttl_s;

    if (!call_may_use_lease(call)) {
        return;
    }
    if (wants_keys) {
        state_each_leased(call_state(call), call->lease, add_key, &keys);
        (void)pool_keep(&call->calls->scratch, keys.items);
    }
    if (keys.count > STATE_EXAMINED_MAX) {
        etcd_fail(call, ETCD_TOO_LARGE);
        return;
    }
    answer.header = etcd_header_now(call);
    answer.id = request->id;
    answer.ttl = call->time.ttl_s ? (int64_t)((ms ? ms - 1 : 0) / 1000 + 1) : -1;
    answer.grantedttl = (int64_t)call->time.ttl_s;
    answer.n_keys = keys.count;
    answer.keys = keys.items;
    etcd_reply(call, &answer.base);
}

static void on_time_answered(struct call *call)
{
    if (is_answered(call, ASK_TIME, on_time_answered)) {
        call_read(call, reply_time);
    }
}

void etcd_time_to_live(struct call *call)
{
    const Etcd__LeaseTimeToLiveRequest *request = call_request(call);

    call->lease = (uint64_t)request->id;
    ask_leader(call, ASK_TIME, on_time_answered);
}

/* ---- The list ---- */

static void reply_list(struct call *call)
{
    const struct state *state = call_state(call);
    Etcd__LeaseLeasesResponse answer = ETCD__LEASE_LEASES_RESPONSE__INIT;

    if (state_leases(state) > STATE_EXAMINED_MAX) {
        etcd_fail(call, ETCD_TOO_LARGE);
        return;
    }
    answer.header = etcd_header_now(call);
    answer.leases = pool_list(&call->calls->scratch, state_leases(state));
    for (const struct state_lease *lease = state_lease_from(state, 0); lease;
         lease = state_lease_from(state, lease->id + 1)) {
        if (!lease->ended && call_sees_lease(call, lease->id)) {
            answer.leases[answer.n_leases] = etcd_message(call, &etcd__lease_id__descriptor);
            answer.leases[answer.n_leases++]->id = (int64_t)lease->id;
        }
    }
    etcd_reply(call, &answer.base);
}

void etcd_leases(struct call *call)
{
    call_read(call, reply_list);
}
