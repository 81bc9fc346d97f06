#include "core/call/revocations.h"

#include <string.h>

#include "base/err.h"
#include "core/call/calls.h"
#include "core/call/skip.h"
#include "core/node/locks/lock_end.h"
#include "core/state/internal_keys.h"

enum { AGAIN_MS = 50 };

struct revocation_state { /* the `own` of a call */
    struct revocation revocation;
    revocation_cb *revoked;
    uint64_t granted;
    uint32_t keys; /* number of keys examined */
};

static bool record_lock_name(void *call, const struct state_kv *kv)
{
    struct revocation_state *w = ((struct call *)call)->own;
    uint16_t prefix_size = state_candidate_prefix(kv);
    struct state_kv ahead;

    if (prefix_size && prefix_size <= sizeof w->revocation.name + 1) {
        w->revocation.name_size = (uint16_t)(prefix_size - 1);
        memcpy(w->revocation.name, kv->key, w->revocation.name_size);
        w->revocation.held =
            !state_candidate_before(call_state(call), kv->key, kv->key_size, &ahead);
    }
    return !w->revocation.held && ++w->keys < STATE_DELETES_MAX;
}

/* Returns true if the end of the owner does not prove that the call's lease may be revoked. A
 * client of another member may be using the lease. Or the lease is outdated, and keeps a lock
 * closed for a holder that the data does not know. */
static bool may_be_in_use(const struct call *call)
{
    return node_lease_is_renewed_elsewhere(call->calls->config.node, call->lease) ||
           lease_predates_loss(call_state(call), call->lease);
}

static void attempt(struct call *call);

/* Handles the result of a revocation, and retries after a failure. It gives up after one TTL,
 * because the longer this node is cut off, the more renewals through other members it may have
 * missed. */
static void answered(struct call *call)
{
    const struct revocation_state *w = call->own;
    const struct state_lease *lease = state_lease(call_state(call), call->lease);

    if (call->code == 0) {
        w->revoked(call->owner, &w->revocation);
    }
    if (call->code == 0 || call->code == -RD_ENO_LEASE || call->code == -RD_EREMOVED || !lease ||
        call->calls->now - call->began >= lease->ttl_s * 1000) {
        call_reply(call, NULL);
    } else {
        call_sleep(call, call->calls->now + AGAIN_MS, attempt);
    }
}

/* Checks that the lease should still be revoked, records which lock it is for, and returns its
 * binding. Otherwise ends the call and returns NULL. */
static struct lease_binding *examine(struct call *call)
{
    struct revocation_state *w = call->own;
    struct lease_binding *binding =
        bindings_find(&call->calls->bindings, call_state(call), call->lease);

    if (!binding || binding->granted != w->granted || may_be_in_use(call)) {
        call_reply(call, NULL);
        return NULL;
    }
    w->keys = 0;
    state_each_leased(call_state(call), call->lease, record_lock_name, call);
    return binding;
}

static void attempt(struct call *call)
{
    const struct revocation_state *w = call->own;
    const struct state_op revoke = {.type = STATE_OP_REVOKE,
                                    .flags = STATE_IN_PARTS,
                                    .lease = call->lease,
                                    .granted_by = w->granted};

    if (examine(call)) {
        call_write(call, lock_end_txn(&revoke, LOCK_END_DIED), answered);
    }
}

static void skip_and_attempt(struct call *call)
{
    const struct revocation *r = &((const struct revocation_state *)call->own)->revocation;

    skip_unavailable(call, cursor_over(r->name, r->name_size), attempt);
}

static void begin(struct call *call)
{
    const struct revocation_state *w = call->own;
    struct lease_binding *binding = examine(call);

    if (!binding) {
        return;
    }
    binding->is_revoked = true; /* no renewal may succeed while this call waits */
    if (w->revocation.held) {
        skip_catch_up(call, skip_and_attempt);
    } else {
        attempt(call);
    }
}

static void done(struct call *call)
{
    call->calls->bindings.revoking--;
}

void revocations_start(struct frontend *frontend, struct lease_owner *owner, revocation_cb *revoked)
{
    static const struct method method = {begin, CALL_UNCOUNTED, METHOD_URGENT};
    struct lease_bindings *bindings = &frontend->calls->bindings;

    while (owner->bindings_count > 0 && bindings->revoking < REVOCATIONS_MAX) {
        struct lease_binding *binding = LIST_FIRST(&owner->bindings);
        struct call *call = call_new(frontend, &method, NULL, NULL);
        struct revocation_state *w = call_alloc_state(call, sizeof *w, done);

        w->revocation.lease = call->lease = binding->lease;
        w->granted = binding->granted;
        w->revoked = revoked;
        bindings->revoking++;
        call_set_owner(call, owner);
        binding_detach(binding);
        calls_start(call);
    }
}
