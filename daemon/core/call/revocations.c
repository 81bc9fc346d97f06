#include "core/call/revocations.h"

#include <string.h>

#include "base/err.h"
#include "core/call/calls.h"
#include "core/call/skip.h"
#include "core/node/locks/lock_end.h"
#include "core/state/internal_keys.h"

enum { AGAIN_MS = 50 };

struct revocation_state { /* the `handler_state` of a call */
    struct revocation revocation;
    revocation_cb *on_revoked;
    uint64_t grant_index;
    uint32_t keys_examined; /* number of keys examined */
};

static bool record_lock_name(void *call, const struct state_kv *kv)
{
    struct revocation_state *w = ((struct call *)call)->handler_state;
    uint16_t prefix_size = state_candidate_prefix_size(kv);
    struct state_kv ahead;

    if (prefix_size && prefix_size <= sizeof w->revocation.lock_name + 1) {
        w->revocation.lock_name_size = (uint16_t)(prefix_size - 1);
        memcpy(w->revocation.lock_name, kv->key, w->revocation.lock_name_size);
        w->revocation.held_lock =
            !state_candidate_before(call_state(call), kv->key, kv->key_size, &ahead);
    }
    return !w->revocation.held_lock && ++w->keys_examined < STATE_DELETES_MAX;
}

/* Returns true if the end of the owner does not prove that the call's lease may be revoked. A
 * client of another member may be using the lease. Or the lease is outdated, and keeps a lock
 * closed for a holder that the data does not know. */
static bool may_lease_be_in_use(const struct call *call)
{
    return node_lease_is_renewed_elsewhere(call->calls->config.node, call->lease) ||
           lease_predates_data_loss(call_state(call), call->lease);
}

static void submit_revocation(struct call *call);

/* Handles the result of a revocation, and retries after a failure. It gives up after one TTL,
 * because the longer this node is cut off, the more renewals through other members it may have
 * missed. */
static void on_revocation_result(struct call *call)
{
    const struct revocation_state *w = call->handler_state;
    const struct state_lease *lease = state_find_lease(call_state(call), call->lease);

    if (call->code == 0) {
        w->on_revoked(call->lease_owner, &w->revocation);
    }
    if (call->code == 0 || call->code == -RD_ENO_LEASE || call->code == -RD_EREMOVED || !lease ||
        call->calls->now - call->started_at >= lease->ttl_s * 1000) {
        call_reply(call, NULL);
    } else {
        call_sleep(call, call->calls->now + AGAIN_MS, submit_revocation);
    }
}

/* Checks that the lease should still be revoked, records which lock it is for, and returns its
 * binding. Otherwise ends the call and returns NULL. */
static struct lease_binding *recheck_binding_or_end(struct call *call)
{
    struct revocation_state *w = call->handler_state;
    struct lease_binding *binding =
        bindings_find(&call->calls->bindings, call_state(call), call->lease);

    if (!binding || binding->grant_index != w->grant_index || may_lease_be_in_use(call)) {
        call_reply(call, NULL);
        return NULL;
    }
    w->keys_examined = 0;
    state_each_key_of_lease(call_state(call), call->lease, record_lock_name, call);
    return binding;
}

static void submit_revocation(struct call *call)
{
    const struct revocation_state *w = call->handler_state;
    const struct state_op revoke = {.type = STATE_OP_REVOKE,
                                    .flags = STATE_IN_PARTS,
                                    .lease = call->lease,
                                    .max_grant_index = w->grant_index};

    if (recheck_binding_or_end(call)) {
        call_write(call, lock_end_revoke_txn(&revoke, LOCK_END_DIED), on_revocation_result);
    }
}

static void skip_waiters_and_revoke(struct call *call)
{
    const struct revocation *r =
        &((const struct revocation_state *)call->handler_state)->revocation;

    skip_unavailable_waiters(call, cursor_over(r->lock_name, r->lock_name_size), submit_revocation);
}

static void begin_revocation(struct call *call)
{
    const struct revocation_state *w = call->handler_state;
    struct lease_binding *binding = recheck_binding_or_end(call);

    if (!binding) {
        return;
    }
    binding->is_revoked = true; /* no renewal may succeed while this call waits */
    if (w->revocation.held_lock) {
        skip_read_first_if_lagging(call, skip_waiters_and_revoke);
    } else {
        submit_revocation(call);
    }
}

static void release_revocation_slot(struct call *call)
{
    call->calls->bindings.open_revocations--;
}

void revocations_start(struct frontend *frontend, struct lease_owner *owner, revocation_cb *revoked)
{
    static const struct method method = {begin_revocation, CALL_UNCOUNTED, METHOD_URGENT};
    struct lease_bindings *bindings = &frontend->calls->bindings;

    while (owner->bindings_count > 0 && bindings->open_revocations < REVOCATIONS_MAX) {
        struct lease_binding *binding = LIST_FIRST(&owner->bindings);
        struct call *call = call_new(frontend, &method, NULL, NULL);
        struct revocation_state *w = call_alloc_state(call, sizeof *w, release_revocation_slot);

        w->revocation.lease = call->lease = binding->lease;
        w->grant_index = binding->grant_index;
        w->on_revoked = revoked;
        bindings->open_revocations++;
        call_set_owner(call, owner);
        binding_detach_owner(binding);
        calls_start_call(call);
    }
}
