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
    if (call->time.renews && lock_candidate_is_evicted(call)) {
        return;
    }
    if (call->code == 0 && call->time.ttl_s == 0) {
        call->code = -RD_ENO_LEASE;
        refusal_no_lease(call->lease, call->why, sizeof call->why);
    }
    if (!call_failed(call) && call_may_use_lease(call)) {
        struct jw json = jw_begin(call_text(call));
        native_report_lease(&json, call_state(call), &call->time);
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

    native_draw_lease(call);
    const struct state_op grant = native_grant(native_request(call));

    call->time = (struct peer_lease){
        .id = grant.lease, .ttl_s = grant.ttl_s, .remaining_ms = grant.ttl_s * 1000};
    call_write(call, state_txn_of(native_request(call)->yields ? &for_a_lock : NULL, &grant),
               reply_lease);
}

static void ask_leader(struct call *call)
{
    if (call_may_use_lease(call)) {
        call_ask(call, call->method->run == native_renew ? ASK_RENEW : ASK_TIME,
                 call_deadline(call), reply_lease);
    }
}

void native_renew(struct call *call)
{
    if (!user_is_confined(call->user)) {
        call_record_renewal(call);
    }
    call_read(call, ask_leader);
}

static enum lock_end reason_of(const struct call *call)
{
    return lock_end_from_client(native_request(call)->reason);
}

static bool is_settled(const struct call *call)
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
                                    .granted_by = native_of(call)->last_sent};
    const struct instance_facts facts = admin_request_facts(native_request(call));

    return lock_end_txn_with_facts(&revoke, reason_of(call), &facts);
}

static void repeat_release(struct call *call);

static void repeated_release(struct call *call)
{
    if (is_settled(call)) {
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
    const struct state_lease *lease = state_lease(call_state(call), call->lease);

    if (lease && lease->granted <= native_of(call)->last_sent) {
        call_write(call, release_txn(call), repeated_release);
    } else {
        call_reply(call, NULL);
    }
}

static void revoked(struct call *call)
{
    call->undo = is_settled(call) ? NULL : call->undo;
    if (!call_failed(call)) {
        uint32_t marks = native_of(call)->flag_count;

        call->result.deleted -= min_u32(marks, call->result.deleted);
        native_report_revoked(call_text(call), call->lease, &call->result);
        native_reply_released(call);
    }
}

struct holder_search {
    struct call *call;
    uint32_t keys;
};

static bool find_holder_key(void *search, const struct state_kv *kv)
{
    struct holder_search *s = search;

    return !native_record_release(s->call, kv) && ++s->keys < STATE_DELETES_MAX;
}

/* Submits the release of the lock, whether or not the preceding skip of candidates has
 * succeeded. */
static void release(struct call *call)
{
    call_write(call, release_txn(call), revoked);
}

/* Skips the unavailable candidates, and then releases the lock. The skip has to come first, because
 * after the release the next candidate may already have learned that it holds the lock. */
static void skip_and_release(struct call *call)
{
    const struct blob *name = native_of(call)->released;

    skip_unavailable(call, cursor_over(name->data, name->size), release);
}

/* Refuses the call and returns true if it would take a lock from a holder that is another client. A
 * holder releases its lock by the same request with which an operator would take it away, and raftd
 * can distinguish them in only two cases: `raftctl remove-lease` sends `unless_held`, and a holder
 * that yields, such as `raftctl lock`, never uses HTTP. */
bool native_protect_holder(struct call *call)
{
    const struct admin_request *r = native_request(call);
    const struct native *own = native_of(call);

    if (!own->released || r->force ||
        !(r->unless_held ||
          (own->options.is_http && candidate_flags_find(call_state(call), call->lease).yields))) {
        return false;
    }
    if (call_may_use_lease(call)) {
        native_refuse_release(call);
    }
    return true;
}

static void revoke_now(struct call *call)
{
    const struct admin_request *r = native_request(call);
    struct native *own = native_of(call);
    bool yields = r->yields && !call->user;

    own->flag_count = internal_keys_of_lease(call_state(call), call->lease);
    state_each_leased(call_state(call), call->lease, find_holder_key,
                      &(struct holder_search){call, 0});
    if (native_protect_holder(call)) {
        return;
    }
    own->last_sent = state_index(call_state(call));
    call->undo = yields ? repeat_release : NULL;
    if (yields && own->released) {
        skip_catch_up(call, skip_and_release);
    } else {
        call_revoke(call, r->fence_set, reason_of(call), revoked);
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
    native_write_unless(call, native_lacks_leases, revoke_now);
}

void native_revoke(struct call *call)
{
    if (user_is_confined(call->user)) {
        call_read(call, revoke_now);
    } else if (native_request(call)->fence_set) {
        native_write_unless(call, has_left_queue, revoke_now);
    } else if (native_request(call)->unless_held) {
        call_read(call, revoke_if_leases_exist);
    } else {
        revoke_if_leases_exist(call);
    }
}

/* ---- The list ---- */

/* Answers with one page of the list of leases. Leases that the user may not see get a TTL of 0, so
 * that native_report_leases() leaves them out. */
static void reply_page(struct call *call)
{
    if (call_failed(call)) {
        return;
    }
    for (uint32_t i = 0; i < call->leases_count; i++) {
        if (!call_sees_lease(call, call->leases[i])) {
            call->times->items[i].ttl_s = 0;
        }
    }
    native_report_leases(call_text(call), call_state(call), call->times ? call->times->items : NULL,
                         call->leases_count);
    native_reply(call);
}

static void ask_times(struct call *call)
{
    const struct state *state = call_state(call);
    const struct state_lease *lease = state_lease_from(state, native_request(call)->after + 1);
    uint64_t *ids = native_of(call)->memory = mem_alloc(PEER_LEASES_MAX * sizeof *ids);

    call->leases = ids;
    call->leases_count = 0;
    while (lease && call->leases_count < PEER_LEASES_MAX) {
        ids[call->leases_count++] = lease->id;
        lease = state_lease_from(state, lease->id + 1);
    }
    if (call->leases_count == 0) {
        reply_page(call);
    } else {
        call_ask(call, ASK_TIME, call_deadline(call), reply_page);
    }
}

void native_leases(struct call *call)
{
    call_read(call, call->lease ? ask_leader : ask_times);
}
