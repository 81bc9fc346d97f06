/* Key leases. An answer has the keys of a lease, so most requests begin with a linearizable
 * read. */
#include <stdio.h>

#include "base/err.h"
#include "base/minmax.h"
#include "core/call/access.h"
#include "core/call/calls.h"
#include "core/call/lock_candidate.h"
#include "core/call/skip.h"
#include "core/native/handlers.h"
#include "core/native/report.h"
#include "core/native/request.h"
#include "core/state/internal_keys.h"

enum { RELEASE_AGAIN_MS = 100 };

/* ---- One lease ---- */

static void reply_lease(struct call *call)
{
    if (call->lease_time.renews && lock_candidate_end_if_evicted(call)) {
        return;
    }
    if (call->code == 0 && call->lease_time.ttl_s == 0) {
        call->code = -RD_ENO_LEASE;
        refusal_no_lease(call->lease, call->why, sizeof call->why);
    }
    if (!call_end_if_failed(call) && call_require_lease_access(call)) {
        struct jw json = jw_begin(call_text_buffer(call));
        native_report_lease(&json, call_state(call), &call->lease_time);
        native_reply(call);
    }
}

/* Grants a new lease. For a lock candidate, the transaction gets a compare that is always true, by
 * which the leader recognizes such a lease (core/state/walk.h). */
void native_add_lease(struct call *call)
{
    static const struct state_compare for_a_lock = {.type = STATE_COMPARE_VERSION,
                                                    .key = (const uint8_t *)INTERNAL_PREFIX,
                                                    .key_size = sizeof INTERNAL_PREFIX - 1};

    native_assign_new_lease_id(call);
    const struct state_op grant = native_lease_grant_op(native_request(call));

    call->lease_time = (struct peer_lease){
        .id = grant.lease, .ttl_s = grant.ttl_s, .remaining_ms = grant.ttl_s * 1000};
    call_write(call,
               state_txn_encode_single(native_request(call)->yields_when_asked ? &for_a_lock : NULL,
                                       &grant),
               reply_lease);
}

static void ask_leader_about_lease(struct call *call)
{
    if (call_require_lease_access(call)) {
        call_ask_node(call, call->method->run == native_renew_lease ? ASK_RENEW : ASK_TIME,
                      call_deadline(call), reply_lease);
    }
}

void native_renew_lease(struct call *call)
{
    if (!user_has_key_prefix(call->user)) {
        call_record_renewal(call);
    }
    call_read(call, ask_leader_about_lease);
}

static enum lock_end reason_of(const struct call *call)
{
    return lock_end_from_client(native_request(call)->lock_end_reason);
}

static bool is_release_result_final(const struct call *call)
{
    return call->code == 0 || call->code == -RD_ENO_LEASE || call->code == -RD_EREMOVED;
}

/* Returns the transaction that releases a lock by revoking the call's lease. It does not revoke a
 * later lease with the same id. */
static struct blob *release_txn(const struct call *call)
{
    const struct state_op revoke = {.type = STATE_OP_REVOKE,
                                    .flags = STATE_IN_PARTS,
                                    .lease = call->lease,
                                    .max_grant_index = native_state(call)->last_sent};
    const struct instance_facts facts = admin_request_facts(native_request(call));

    return lock_end_txn_with_facts(&revoke, reason_of(call), &facts);
}

static void repeat_release(struct call *call);

static void after_repeated_release(struct call *call)
{
    if (is_release_result_final(call)) {
        call_reply(call, NULL);
    } else {
        call_sleep(call, call->calls->now + RELEASE_AGAIN_MS, repeat_release);
    }
}

/* Retries a release whose client has gone, while the lease still exists. A holder that has stopped
 * for lack of a quorum is gone when the quorum returns, and its lock would otherwise count as held
 * for another TTL. */
static void repeat_release(struct call *call)
{
    const struct state_lease *lease = state_find_lease(call_state(call), call->lease);

    if (lease && lease->grant_index <= native_state(call)->last_sent) {
        call_write(call, release_txn(call), after_repeated_release);
    } else {
        call_reply(call, NULL);
    }
}

static void reply_after_revocation(struct call *call)
{
    call->cleanup_step = is_release_result_final(call) ? NULL : call->cleanup_step;
    if (!call_end_if_failed(call)) {
        uint32_t marks = native_state(call)->lease_flag_key_count;

        call->result.deleted -= min_u32(marks, call->result.deleted);
        native_report_revoked(call_text_buffer(call), call->lease, &call->result);
        native_reply_with_release(call);
    }
}

struct holder_search {
    struct call *call;
    uint32_t keys_examined;
};

static bool find_holder_key(void *search, const struct state_kv *kv)
{
    struct holder_search *s = search;

    return !native_record_released_lock(s->call, kv) && ++s->keys_examined < STATE_DELETES_MAX;
}

/* Submits the release of the lock, whether or not the preceding skip of candidates has
 * succeeded. */
static void submit_lock_release(struct call *call)
{
    call_write(call, release_txn(call), reply_after_revocation);
}

/* Skips the unavailable candidates, and then releases the lock. The skip has to come first, because
 * after the release the next candidate may already have learned that it holds the lock. */
static void skip_waiters_and_release(struct call *call)
{
    const struct blob *name = native_state(call)->released_lock_name;

    skip_unavailable_waiters(call, cursor_over(name->data, name->size), submit_lock_release);
}

/* Refuses the call and returns true if it would take a lock from a holder that is another client. A
 * holder releases its lock by the same request with which an operator would take it away, and raftd
 * can distinguish them in only two cases: `raftctl remove-lease` sends `unless_lock_held`, and a
 * holder that yields, such as `raftctl lock`, never uses HTTP. */
bool native_refuse_if_holds_lock(struct call *call)
{
    const struct admin_request *r = native_request(call);
    const struct native_call_state *own = native_state(call);

    if (!own->released_lock_name || r->force ||
        !(r->unless_lock_held ||
          (own->options.is_http &&
           candidate_flags_find(call_state(call), call->lease).yields_when_asked))) {
        return false;
    }
    if (call_require_lease_access(call)) {
        native_refuse_holder_removal(call);
    }
    return true;
}

static void revoke_now(struct call *call)
{
    const struct admin_request *r = native_request(call);
    struct native_call_state *own = native_state(call);
    bool yields = r->yields_when_asked && !call->user;

    own->lease_flag_key_count = lease_count_internal_keys(call_state(call), call->lease);
    state_each_key_of_lease(call_state(call), call->lease, find_holder_key,
                            &(struct holder_search){call, 0});
    if (native_refuse_if_holds_lock(call)) {
        return;
    }
    own->last_sent = state_applied_index(call_state(call));
    call->cleanup_step = yields ? repeat_release : NULL;
    if (yields && own->released_lock_name) {
        skip_read_first_if_lagging(call, skip_waiters_and_release);
    } else {
        call_revoke_lease(call, r->has_fence, reason_of(call), reply_after_revocation);
    }
}

/* Returns true, and sets the call's error, if the candidate with the request's fencing token is no
 * longer in the queue. The key of a later lease with the same id has a higher create revision. */
static bool has_left_queue(struct call *call)
{
    const struct admin_request *r = native_request(call);
    struct lock_queue_entry queue;
    struct state_kv own;

    lock_queue_init(&queue, r->key->data, r->key->size, call->lease);
    if (lock_queue_own_key(&queue, call_state(call), &own) && own.create_revision <= r->fence) {
        return false;
    }
    call->code = -RD_ENO_LEASE;
    (void)snprintf(call->why, sizeof call->why, "%s", lock_candidate_gone_text);
    return true;
}

static void revoke_if_leases_exist(struct call *call)
{
    native_write_unless_refused(call, native_leases_unsupported, revoke_now);
}

void native_revoke_lease(struct call *call)
{
    if (user_has_key_prefix(call->user)) {
        call_read(call, revoke_now);
    } else if (native_request(call)->has_fence) {
        native_write_unless_refused(call, has_left_queue, revoke_now);
    } else if (native_request(call)->unless_lock_held) {
        call_read(call, revoke_if_leases_exist);
    } else {
        revoke_if_leases_exist(call);
    }
}

/* ---- The list ---- */

/* Answers with one page of the list of leases. Leases that the user may not see get a TTL of 0, so
 * that native_report_leases() leaves them out. */
static void reply_lease_page(struct call *call)
{
    if (call_end_if_failed(call)) {
        return;
    }
    for (uint32_t i = 0; i < call->leases_count; i++) {
        if (!call_may_list_lease(call, call->leases[i])) {
            call->lease_times->items[i].ttl_s = 0;
        }
    }
    native_report_leases(call_text_buffer(call), call_state(call),
                         call->lease_times ? call->lease_times->items : NULL, call->leases_count);
    native_reply(call);
}

static void request_remaining_ttls(struct call *call)
{
    const struct state *state = call_state(call);
    const struct state_lease *lease =
        state_lease_lower_bound(state, native_request(call)->start_after + 1);
    uint64_t *ids = native_state(call)->handler_memory = mem_alloc(PEER_LEASES_MAX * sizeof *ids);

    call->leases = ids;
    call->leases_count = 0;
    while (lease && call->leases_count < PEER_LEASES_MAX) {
        ids[call->leases_count++] = lease->id;
        lease = state_lease_lower_bound(state, lease->id + 1);
    }
    if (call->leases_count == 0) {
        reply_lease_page(call);
    } else {
        call_ask_node(call, ASK_TIME, call_deadline(call), reply_lease_page);
    }
}

void native_list_leases(struct call *call)
{
    call_read(call, call->lease ? ask_leader_about_lease : request_remaining_ttls);
}
