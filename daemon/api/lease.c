/* Calls on leases. */
#include "api/methods.h"
#include "base/err.h"

enum { MARGIN_MS = 500, MARGIN_PART = 10 }; /* the margin is at most a tenth of the TTL */

static Etcd__LeaseResponse *answer_with(struct call *call, uint64_t revision, uint64_t ttl_s)
{
    Etcd__LeaseResponse *answer = call_message(call, &etcd__lease_response__descriptor);

    answer->header = call_header(call, revision);
    answer->id = (int64_t)call->lease;
    answer->ttl = (int64_t)ttl_s;
    return answer;
}

/* ---- The keys of a lease ---- */

struct keys {
    const struct user *user;
    enum api_failure failure;
    ProtobufCBinaryData *items;
    uint32_t count, capacity;
};

static bool add_key(void *arg, const struct state_kv *kv)
{
    struct keys *keys = arg;

    keys->items = mem_grow(keys->items, keys->count, &keys->capacity, sizeof *keys->items);
    keys->items[keys->count++] = call_bytes(kv->key, kv->key_size);
    if (!user_may_use(keys->user, &(struct span){.key = kv->key, .key_size = kv->key_size})) {
        keys->failure = API_DENIED;
    } else if (keys->count > STATE_EXAMINED_MAX) {
        keys->failure = API_TOO_LARGE;
    }
    return !keys->failure;
}

static struct keys keys_of(struct call *call)
{
    struct keys keys = {.user = call->user};

    state_each_leased(call_state(call), call->lease, add_key, &keys);
    (void)pool_keep(&call->calls->scratch, keys.items);
    return keys;
}

enum api_failure api_lease_access(struct call *call)
{
    enum api_failure failure = user_is_confined(call->user) ? keys_of(call).failure : API_OK;

    pool_done(&call->calls->scratch);
    return failure;
}

/* ---- Grant and revoke ---- */

static uint64_t ttl_of(const struct call *call)
{
    const Etcd__LeaseGrantRequest *request = call_request(call);

    return node_lease_ttl_s(call->calls->node,
                            request->ttl > 0 ? (uint64_t)request->ttl * 1000 : 0);
}

static void granted(struct call *call)
{
    if (!call_failed(call)) {
        call_reply(call, &answer_with(call, call->result.revision, ttl_of(call))->base);
    }
}

void api_grant(struct call *call)
{
    const Etcd__LeaseGrantRequest *request = call_request(call);

    if (request->id < 0 || request->ttl > (int64_t)STATE_TTL_MAX_S) {
        call_end(call, request->id < 0 ? API_NEGATIVE_LEASE : API_TTL_TOO_LARGE);
        return;
    }
    call->lease = request->id ? (uint64_t)request->id : call_draw_lease(call);
    const struct state_op grant = {
        .type = STATE_OP_GRANT, .lease = call->lease, .ttl_s = ttl_of(call)};
    call_write(call, state_txn_of(NULL, &grant), granted);
}

void api_revoke_then(struct call *call, call_step *next)
{
    struct state_op revoke = {
        .type = STATE_OP_REVOKE, .flags = STATE_IN_PARTS, .lease = call->lease};
    enum api_failure failure = call->code ? error_from(call->code) : api_lease_access(call);

    if (user_is_confined(call->user)) {
        revoke.granted_by = state_index(call_state(call)); /* not a later lease with this id */
    }
    if (failure) {
        call_end(call, failure);
    } else {
        call_write(call, state_txn_of(NULL, &revoke), next);
    }
}

static void revoke_now(struct call *call)
{
    api_revoke_then(call, call_reply_header);
}

void api_revoke(struct call *call)
{
    const Etcd__LeaseId *request = call_request(call);

    call->lease = (uint64_t)request->id;
    if (request->id <= 0) {
        call_end(call, API_NO_LEASE);
    } else if (user_is_confined(call->user)) {
        call_read(call, revoke_now); /* this node may not know all keys of the lease yet */
    } else {
        revoke_now(call);
    }
}

/* ---- Questions to the leader ---- */

/* A client waits for a leader until just before its lease could end, so that it can stop before
 * another one holds its lock. Without a known renewal, the client is assumed to renew after each
 * third of the TTL. 0: this node does not know the lease. */
static mono_ms hold_ends(const struct call *call)
{
    const struct state_lease *lease = state_lease(call_state(call), call->lease);
    mono_ms known = node_lease_lasts_until(call->calls->node, call->lease);

    if (!lease) {
        return 0;
    }
    mono_ms ttl = lease->ttl_s * 1000;
    return (known ? known : call->began + ttl / 3 * 2) - mono_earlier(MARGIN_MS, ttl / MARGIN_PART);
}

/* Even a late client gets an election timeout for the answer. */
static void ask(struct call *call, enum call_ask what, call_step *next)
{
    mono_ms now = call->calls->now, ends = hold_ends(call);

    if ((int64_t)call->lease <= 0) {
        call->time = (struct peer_lease){0};
        call_yield(call, next);
        return;
    }
    ends = ends > now ? ends : now + call->calls->config.election_timeout_ms;
    call_ask(call, what, mono_earlier(ends, now + call_patience(call)), next);
}

/* False: the leader is asked again, or the call has ended. */
static bool is_answered(struct call *call, enum call_ask what, call_step *next)
{
    const struct calls *calls = call->calls;
    mono_ms ends = hold_ends(call);
    bool is_patient = calls->now < call->began + call_patience(call);

    if (call->code != -RD_ENO_LEADER && call->code != -RD_ENO_QUORUM &&
        call->code != -RD_ETIMEOUT) {
        return !call_failed(call);
    }
    if (calls->now < ends || (is_patient && (!ends || !calls->leaderless_since))) {
        call->sink->hold(call->client);
        ask(call, what, next);
    } else {
        call_end(call, ends && !calls->is_draining ? API_NO_LEADER : API_TIMED_OUT);
    }
    return false;
}

static void renewed(struct call *call)
{
    if (!is_answered(call, ASK_RENEW, renewed)) {
        return;
    }
    call_send(call, &answer_with(call, state_revision(call_state(call)), call->time.ttl_s)->base);
    if (++call->at == call->requests.count) {
        call_end(call, API_OK);
    } else if (!call_blocks(call, api_keep_alive)) {
        call_yield(call, api_keep_alive);
    }
}

void api_keep_alive(struct call *call)
{
    const Etcd__LeaseId *request = call_request(call);

    call->lease = (uint64_t)request->id;
    ask(call, ASK_RENEW, renewed);
}

/* The time is rounded up, and never 0: LavinMQ needs the field, and waits that long for the end. */
static void reply_time(struct call *call)
{
    const Etcd__LeaseTimeToLiveRequest *request = call_request(call);
    Etcd__LeaseTimeToLiveResponse answer = ETCD__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    struct keys keys = {.failure = error_from(call->code)};
    uint64_t ms = call->time.remaining_ms;

    keys = !keys.failure && request->keys && call->time.ttl_s ? keys_of(call) : keys;
    if (keys.failure) {
        call_end(call, keys.failure);
        return;
    }
    answer.header = call_header_now(call);
    answer.id = request->id;
    answer.ttl = call->time.ttl_s ? (int64_t)((ms ? ms - 1 : 0) / 1000 + 1) : -1;
    answer.grantedttl = (int64_t)call->time.ttl_s;
    answer.n_keys = keys.count;
    answer.keys = keys.items;
    call_reply(call, &answer.base);
}

static void timed(struct call *call)
{
    if (is_answered(call, ASK_TIME, timed)) {
        call_read(call, reply_time);
    }
}

void api_time_to_live(struct call *call)
{
    const Etcd__LeaseTimeToLiveRequest *request = call_request(call);

    call->lease = (uint64_t)request->id;
    ask(call, ASK_TIME, timed);
}

/* ---- The list ---- */

static void reply_list(struct call *call)
{
    const struct state *state = call_state(call);
    Etcd__LeaseLeasesResponse answer = ETCD__LEASE_LEASES_RESPONSE__INIT;

    call->code =
        call->code || state_leases(state) <= STATE_EXAMINED_MAX ? call->code : -RD_ETOO_LARGE;
    if (call_failed(call)) {
        return;
    }
    answer.header = call_header_now(call);
    answer.leases = pool_list(&call->calls->scratch, state_leases(state));
    for (const struct state_lease *lease = state_lease_from(state, 0); lease;
         lease = state_lease_from(state, lease->id + 1)) {
        if (!lease->ended) {
            answer.leases[answer.n_leases] = call_message(call, &etcd__lease_id__descriptor);
            answer.leases[answer.n_leases++]->id = (int64_t)lease->id;
        }
    }
    call_reply(call, &answer.base);
}

void api_leases(struct call *call)
{
    call_read(call, reply_list);
}
