#include "core/call/lock_candidate.h"

#include "base/err.h"
#include "core/call/access.h"
#include "core/state/internal_keys.h"

enum { RENEWALS_PER_TTL = 4 };

const char lock_candidate_gone_text[] =
    "the lease has expired or was removed, or its key for the lock was deleted";

/* Ends the call and returns true if the leader has reported its lease as evicted. After a loss of
 * entries another holder may be running already, so the client then gets no time to stop. */
bool lock_candidate_end_if_evicted(struct call *call)
{
    static const struct call_error by_hand = {.code = -RD_ENO_LEASE,
                                              .why = "the lease was evicted, and cannot be renewed",
                                              .json = "{\"evicted\":true}"};
    static const struct call_error by_loss = {
        .code = -RD_ENO_LEASE,
        .why = "the lease was evicted when the data was recovered, or restored as another cluster"};

    if (call->code || !call->lease_time.is_evicted) {
        return false;
    }
    call_end_with_error(call, call->lease_time.predates_data_loss ? &by_loss : &by_hand);
    return true;
}

struct lock_candidate *lock_candidate_begin(struct call *call, const void *name, size_t name_size)
{
    struct lock_candidate *c = call->candidate = mem_alloc(sizeof *c);

    *c = (struct lock_candidate){.wait_deadline = UINT64_MAX};
    lock_queue_init(&c->queue_entry, name, name_size, call->lease);
    if (call->lease &&
        !lease_has_other_candidate(call_state(call), call->lease, c->queue_entry.own_key.bytes,
                                   c->queue_entry.own_key.size)) {
        c->queue_entry.member = call->calls->config.id;
    }
    const struct key_span keys = {.key = c->queue_entry.own_key.bytes,
                                  .key_size = c->queue_entry.prefix_size};
    return call_require_key_access(call, &keys) ? c : NULL;
}

void lock_candidate_watch(struct call *call)
{
    if (call->watches_count > 0) {
        call_unwatch(call->watches);
    }
    call_add_watch(call, lock_queue_watch(&call->candidate->queue_entry, call_state(call),
                                          call_watch_token(call)));
}

/* ---- After the client has left: a key that stayed would hold the lock for a whole TTL ---- */

static struct blob *lease_revocation_txn(struct call *call)
{
    call->on_shutdown = NULL;
    return state_txn_encode_single(
        NULL, &(struct state_op){.type = STATE_OP_REVOKE, .lease = call->lease});
}

static void leave_queue(struct call *call);

static void after_leave(struct call *call)
{
    int code = call->code;

    if (code && code != -RD_ECONFLICT && code != -RD_ENO_LEASE && code != -RD_EREMOVED) {
        call_sleep(call, call->calls->now + CALL_RETRY_MS, leave_queue);
    } else {
        call_reply(call, NULL);
    }
}

/* Removes the candidate from the queue after its client has left. Each attempt gets a longer
 * deadline, because a slow cluster may never answer within the first one. */
static void leave_queue(struct call *call)
{
    struct lock_candidate *c = call->candidate;

    call_write(call,
               c->owns_lease ? lease_revocation_txn(call)
                             : lock_queue_undo_enter_txn(&c->queue_entry),
               after_leave);
    call->deadline += c->leave_attempts++ * call_answer_timeout(call);
}

/* ---- Ends that the client learns of ---- */

static void check_position(struct call *call);

static void after_give_up(struct call *call)
{
    if (call->code == -RD_ECONFLICT) {
        check_position(call);
    } else if (!call_end_if_failed(call)) {
        call->cleanup_step = NULL;
        call->candidate->on_wait_timeout(call);
    }
}

/* Leaves the queue when the wait for the lock has timed out. This comes before the answer, so that
 * the client's next attempt does not wait behind this one. */
static void give_up_waiting(struct call *call)
{
    const struct lock_candidate *c = call->candidate;

    call_write(call,
               c->owns_lease ? lease_revocation_txn(call)
                             : lock_queue_stop_waiting_txn(&c->queue_entry),
               after_give_up);
}

static void refuse_stopping(struct call *call)
{
    call_fail(call, -RD_ENOT_READY, "this raftd is stopping: ask again");
}

static void revoke_lease_at_shutdown(struct call *call)
{
    call_write(call, lease_revocation_txn(call), refuse_stopping);
}

/* ---- The loop ---- */

static void plan_renewal(struct lock_candidate *c, mono_ms at)
{
    c->renew_at = c->owns_lease ? at : UINT64_MAX;
}

static mono_ms next_renewal(const struct call *call)
{
    return call->calls->now + call->candidate->ttl_s * 1000 / RENEWALS_PER_TTL;
}

static void sleep_then_check_position(struct call *call, mono_ms until)
{
    call->sink->watch_for_disconnect(call->client);
    call_sleep(call, until, check_position);
}

/* Handles the leader's answer about the candidate's lease, and decides whether the candidate has
 * won. It wins only if the leader confirms that its lease has time left, because leases that expire
 * together are revoked one by one, and this node may lag. */
static void on_lease_answer(struct call *call)
{
    struct lock_candidate *c = call->candidate;

    if (lock_candidate_end_if_evicted(call)) {
        return;
    }
    if (call->code && call->calls->now >= c->wait_deadline) {
        (void)call_end_if_failed(call);
    } else if (call->code || call->lease_time.remaining_ms == 0) {
        plan_renewal(c, 0);
        sleep_then_check_position(call, call->calls->now + LOCK_CANDIDATE_RETRY_MS);
    } else if (lock_queue_check_position(&c->queue_entry, call_state(call)) == LOCK_QUEUE_HOLDS) {
        call->cleanup_step = NULL;
        c->on_acquired(call);
    } else {
        call_yield(call, check_position);
    }
}

static void check_position(struct call *call)
{
    struct lock_candidate *c = call->candidate;
    int standing = lock_queue_check_position(&c->queue_entry, call_state(call));
    mono_ms now = call->calls->now;

    if (standing < 0) {
        call_fail(call, standing, lock_candidate_gone_text);
    } else if (standing == LOCK_QUEUE_WAITS && now >= c->wait_deadline) {
        give_up_waiting(call);
    } else if (standing == LOCK_QUEUE_HOLDS || now >= c->renew_at) {
        plan_renewal(c, next_renewal(call));
        call_ask_node(call, c->owns_lease ? ASK_RENEW : ASK_CONFIRM, call_deadline(call),
                      on_lease_answer);
    } else {
        lock_candidate_watch(call);
        sleep_then_check_position(call, mono_earlier(c->wait_deadline, c->renew_at));
    }
}

/* Handles the result of joining the queue, and begins to wait for the lock. If raftd stops, a
 * client that knows its lease keeps its place, and asks again. */
static void after_queue_entry(struct call *call)
{
    struct lock_candidate *c = call->candidate;

    if (call->code && call->code != -RD_EUNKNOWN_OUTCOME) {
        call->cleanup_step = NULL;
    }
    if (!call_end_if_failed(call)) {
        lock_queue_store_fence(&c->queue_entry, call->read_results);
        call->on_client_left = c->owns_lease ? NULL : leave_queue;
        call->on_shutdown = c->owns_lease ? revoke_lease_at_shutdown : NULL;
        check_position(call);
    }
}

/* Submits the transaction that joins the queue. If the client leaves, the call still waits for the
 * answer, because a deletion needs the fencing token, and a revocation could overtake the grant. */
static void enter_queue(struct call *call)
{
    struct lock_candidate *c = call->candidate;

    plan_renewal(c, next_renewal(call));
    call->cleanup_step = c->owns_lease ? leave_queue : NULL;
    call->delays_abandon = true;
    call_write(call, blob_take(&call->txn), after_queue_entry);
}

static void enter_if_confirmed(struct call *call)
{
    if (!call_end_if_failed(call) && !lock_candidate_end_if_evicted(call)) {
        call->candidate->enter_queue_step(call);
    }
}

/* Runs `next` unless the call's lease is evicted, because the key of such a lease would only block
 * the lock. This node may lag, so the leader has to confirm an eviction. */
void lock_candidate_unless_evicted(struct call *call, call_step *next)
{
    call->candidate->enter_queue_step = next;
    if (lease_is_evicted(call_state(call), call->lease)) {
        call_ask_node(call, ASK_CONFIRM, call_deadline(call), enter_if_confirmed);
    } else {
        next(call);
    }
}

static void enter_unless_evicted(struct call *call)
{
    lock_candidate_unless_evicted(call, enter_queue);
}

void lock_candidate_enter(struct call *call, const void *value, size_t value_size)
{
    const struct lock_candidate *c = call->candidate;

    call->txn = lock_queue_enter_txn(&c->queue_entry, value, value_size, c->ttl_s);
    call->write_grants_lease = c->ttl_s > 0;
    call_authorize_txn_leases(call, enter_unless_evicted);
}
