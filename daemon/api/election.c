/* Calls for elections and locks. The rules are in node/contest.h. */
#include "api/compile.h"
#include "api/methods.h"
#include "base/crc.h"
#include "base/err.h"

enum { UNRENEWED_TTL_MS = 60000, AGAIN_MS = 50 };

bool api_contest_begin(struct call *call, ProtobufCBinaryData name)
{
    if (name.len > STATE_NAME_MAX) {
        call_end(call, API_TOO_LARGE);
        return false;
    }
    struct contest *c = call->contest = pool_array(&call->requests.pool, 1, sizeof *c);
    contest_init(c, name.data, name.len, call->lease);
    c->only_contestants = call->v1 != NULL;
    if (!user_may_use(call->user,
                      &(struct span){.key = c->own.bytes, .key_size = c->prefix_size})) {
        call_end(call, API_DENIED);
        return false;
    }
    (void)call_add_watch(call);
    return true;
}

bool api_contest_watch(struct call *call)
{
    watch_close(call->watches->open);
    call->watches->open = contest_watch(call->contest, call_state(call), call->token);
    if (!call->watches->open) {
        call_end(call, API_TOO_MANY);
        return false;
    }
    return true;
}

/* ---- A contestant ---- */

/* The key must not stay because of an election, or it would hold the name without a client. */
static void left(struct call *call)
{
    if (error_from(call->code) && call->code != -RD_EREMOVED) {
        call_sleep(call, API_RETRY_MS, api_contest_leave);
    } else {
        call_end(call, API_OK);
    }
}

void api_contest_leave(struct call *call)
{
    call_write(call, contest_leave(call->contest), left);
}

static void reply_won(struct call *call)
{
    const struct contest *c = call->contest;
    Etcd__LeaderKey key = ETCD__LEADER_KEY__INIT;
    Etcd__CampaignResponse campaign = ETCD__CAMPAIGN_RESPONSE__INIT;
    Etcd__LockResponse lock = ETCD__LOCK_RESPONSE__INIT;

    campaign.header = lock.header = call_header_now(call);
    campaign.leader = &key;
    key.key = lock.key = call_bytes(c->own.bytes, c->own.size);
    key.name = call_bytes(c->own.bytes, c->prefix_size - 1U);
    key.rev = (int64_t)c->own.fence;
    key.lease = (int64_t)c->lease;
    call_reply(call, call->method->run == api_lock ? &lock.base : &campaign.base);
}

static void look(struct call *call);

/* Leases that expire together are revoked one by one, and this node may lag. So a contestant wins
 * only if the leader confirms that its lease has time left. */
static void confirmed(struct call *call)
{
    if (call->code == 0 && call->time.remaining_ms > 0 &&
        contest_look(call->contest, call_state(call)) == CONTEST_HOLDS) {
        reply_won(call);
    } else {
        call->sink->hold(call->client);
        call_sleep(call, AGAIN_MS, look);
    }
}

static void look(struct call *call)
{
    int standing = contest_look(call->contest, call_state(call));

    if (standing < 0) {
        call_end(call, error_from(standing));
    } else if (standing == CONTEST_HOLDS) {
        call_ask(call, ASK_TIME, call->calls->now + call_patience(call), confirmed);
    } else if (api_contest_watch(call)) {
        call->sink->hold(call->client);
        call_wait(call, look);
    }
}

static void entered(struct call *call)
{
    if (!call_failed(call)) {
        contest_entered(call->contest, call->found);
        call->leave = api_contest_leave;
        look(call);
    }
}

/* The watch comes first, so that a refusal leaves no key behind. */
static void enter(struct call *call, ProtobufCBinaryData name, int64_t lease,
                  ProtobufCBinaryData value)
{
    uint64_t ttl_s = lease ? 0 : node_lease_ttl_s(call->calls->node, UNRENEWED_TTL_MS);

    call->lease = lease ? (uint64_t)lease : call_draw_lease(call);
    if (lease < 0 || value.len > STATE_VALUE_MAX) {
        call_end(call, lease < 0 ? API_NO_LEASE : API_TOO_LARGE);
    } else if (api_contest_begin(call, name) && api_contest_watch(call)) {
        call_write(call, contest_enter(call->contest, value.data, value.len, ttl_s), entered);
    }
}

void api_campaign(struct call *call)
{
    const Etcd__CampaignRequest *request = call_request(call);

    enter(call, request->name, request->lease, request->value);
}

void api_lock(struct call *call)
{
    const Etcd__LockRequest *request = call_request(call);

    enter(call, request->name, request->lease, (ProtobufCBinaryData){0});
}

/* ---- A holder ---- */

/* With a fence, only if the key still has it. */
static void write_key(struct call *call, ProtobufCBinaryData key, const int64_t *fence,
                      struct state_op op, call_step *next)
{
    struct span span;
    enum api_failure failure = compile_span(key, (ProtobufCBinaryData){0}, call->user, &span);
    const struct state_compare has_fence = {.type = STATE_COMPARE_CREATE_REVISION,
                                            .key = span.key,
                                            .key_size = span.key_size,
                                            .number = fence ? (uint64_t)*fence : 0};

    op.key = span.key;
    op.key_size = span.key_size;
    if (failure) {
        call_end(call, failure);
    } else {
        call_write(call, state_txn_of(fence ? &has_fence : NULL, &op), next);
    }
}

static void proclaimed(struct call *call)
{
    if (call->code == -RD_ECONFLICT) {
        call_end(call, API_NOT_HOLDER);
    } else {
        call_reply_header(call);
    }
}

void api_proclaim(struct call *call)
{
    const Etcd__ProclaimRequest *request = call_request(call);
    const Etcd__LeaderKey *holder = request->leader;

    if (!holder || request->value.len > STATE_VALUE_MAX) {
        call_end(call, holder ? API_TOO_LARGE : API_NO_LEADER_KEY);
    } else if (holder->lease < 0 || holder->rev == 0) {
        call_end(call, holder->rev ? API_NO_LEASE : API_NOT_HOLDER);
    } else {
        const struct state_op put = {.type = STATE_OP_PUT,
                                     .flags = holder->lease ? 0 : STATE_IGNORE_LEASE,
                                     .value = request->value.data,
                                     .value_size = (uint32_t)request->value.len,
                                     .lease = (uint64_t)holder->lease};

        write_key(call, holder->key, &holder->rev, put, proclaimed);
    }
}

void api_resign(struct call *call)
{
    const Etcd__LeaderKey *holder = ((const Etcd__ResignRequest *)call_request(call))->leader;

    if (holder) {
        write_key(call, holder->key, &holder->rev, (struct state_op){.type = STATE_OP_DELETE},
                  call_reply_header);
    } else {
        call_end(call, API_NO_LEADER_KEY);
    }
}

void api_unlock(struct call *call)
{
    const Etcd__UnlockRequest *request = call_request(call);

    write_key(call, request->key, NULL, (struct state_op){.type = STATE_OP_DELETE},
              call_reply_header);
}

/* ---- An observer ---- */

static const ProtobufCMessage *answer_holder(struct call *call, struct state_kv holder,
                                             uint64_t revision)
{
    Etcd__LeaderResponse *answer = call_message(call, &etcd__leader_response__descriptor);

    answer->header = call_header(call, revision);
    answer->kv = call_kv(call, holder);
    return &answer->base;
}

static void reply_holder(struct call *call)
{
    struct state_kv holder;
    int code =
        call->code ? call->code : contest_holder(call->contest, call_state(call), 0, &holder);

    if (code) {
        call_end(call, code == -RD_ENOT_FOUND ? API_NO_HOLDER : error_from(code));
    } else {
        call_reply(call, answer_holder(call, holder, state_revision(call_state(call))));
    }
}

void api_leader(struct call *call)
{
    if (api_contest_begin(call, ((const Etcd__LeaderRequest *)call_request(call))->name)) {
        call_read(call, reply_holder);
    }
}

static void follow(struct call *call);

/* Sends the holder at this revision, if it is news. */
static void tell(struct call *call, uint64_t revision)
{
    struct state_kv holder = {0};
    int code = contest_holder(call->contest, call_state(call), revision, &holder);
    uint64_t mark = code ? 0 : hash64(holder.mod_revision, holder.key, holder.key_size);

    if (code && code != -RD_ENOT_FOUND) {
        call_end(call, error_from(code));
        return;
    }
    if (code == 0 && mark != call->holder_mark) {
        call_send(call, answer_holder(call, holder, revision));
    }
    call->holder_fence = holder.create_revision;
    call->holder_mark = mark;
    call_yield(call, follow);
}

/* A key that was created after the holder's changes nothing. */
static void follow(struct call *call)
{
    uint64_t budget = API_STEP_CHANGES;
    struct watch_event event;

    if (call_blocks(call, follow)) {
        return;
    }
    enum watch_found found = watch_read(call->watches->open, &budget, &event);
    if (found == WATCH_CANCELLED) {
        if (api_contest_watch(call)) {
            tell(call, state_revision(call_state(call)));
        }
    } else if (found != WATCH_EVENT) {
        call_wait(call, follow);
    } else if (call->holder_fence &&
               (event.deleted ? event.previous : event.kv).create_revision > call->holder_fence) {
        call_yield(call, follow);
    } else {
        tell(call, event.kv.mod_revision);
    }
}

static void catch_up(struct call *call);

/* The first message waits for a leader, because it must not name a former holder. */
static void caught_up(struct call *call)
{
    if (call->code) {
        call_sleep(call, AGAIN_MS, catch_up);
    } else if (!call_blocks(call, caught_up) && api_contest_watch(call)) {
        tell(call, state_revision(call_state(call)));
    }
}

static void catch_up(struct call *call)
{
    call_read(call, caught_up);
}

void api_observe(struct call *call)
{
    if (api_contest_begin(call, ((const Etcd__LeaderRequest *)call_request(call))->name)) {
        call->sink->hold(call->client);
        catch_up(call);
    }
}
