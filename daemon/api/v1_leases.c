/* /v1/leases. Requests begin with a linearizable read, so that this node knows the keys of a lease. */
#include "api/methods.h"
#include "api/v1.h"
#include "base/err.h"
#include "native/report.h"

void v1_draw_lease(struct call *call)
{
    struct admin_request *r = &call->v1->request;

    if (r->ttl_ms) {
        r->lease = call->lease = call_draw_lease(call);
        r->ttl_ms = node_lease_ttl_s(call->calls->node, r->ttl_ms) * 1000;
    }
}

/* ---- One lease ---- */

static void reply_lease(struct call *call)
{
    if (call->code == 0 && call->time.ttl_s == 0) {
        call->code = -RD_ENO_LEASE;
        report_no_lease(call->lease, call->v1->why, sizeof call->v1->why);
    }
    if (v1_failed(call)) {
        return;
    }
    enum api_failure failure = api_lease_access(call);
    if (failure) {
        call_end(call, failure);
    } else {
        report_lease(v1_body(call), call_state(call), &call->time);
        v1_reply(call);
    }
}

void v1_grant(struct call *call)
{
    v1_draw_lease(call);
    const struct state_op grant = request_grant(&call->v1->request);

    call->time = (struct peer_lease){
        .id = grant.lease, .ttl_s = grant.ttl_s, .remaining_ms = grant.ttl_s * 1000};
    call_write(call, state_txn_of(NULL, &grant), reply_lease);
}

static void ask_leader(struct call *call, enum call_ask ask)
{
    enum api_failure failure = api_lease_access(call);

    if (failure) {
        call_end(call, failure);
    } else if (!v1_failed(call)) {
        call_ask(call, ask, call->calls->now + call_patience(call), reply_lease);
    }
}

static void ask_time(struct call *call)
{
    ask_leader(call, ASK_TIME);
}

void v1_lease(struct call *call)
{
    call_read(call, ask_time);
}

static void ask_renewal(struct call *call)
{
    ask_leader(call, ASK_RENEW);
}

void v1_renew(struct call *call)
{
    call_read(call, ask_renewal);
}

static void revoked(struct call *call)
{
    if (!v1_failed(call)) {
        report_revoked(v1_body(call), call->lease, &call->result);
        v1_reply(call);
    }
}

static void revoke_now(struct call *call)
{
    if (!v1_failed(call)) {
        api_revoke_then(call, revoked);
    }
}

void v1_revoke(struct call *call)
{
    call_read(call, revoke_now);
}

/* ---- The list ---- */

/* report_leases() leaves out a lease without a TTL. */
static void reply_page(struct call *call)
{
    if (v1_failed(call)) {
        return;
    }
    for (uint32_t i = 0; i < call->leases_count; i++) {
        call->lease = call->leases[i];
        if (api_lease_access(call)) {
            call->times->items[i].ttl_s = 0;
        }
    }
    report_leases(v1_body(call), call_state(call), call->times ? call->times->items : NULL,
                  call->leases_count);
    v1_reply(call);
}

static void ask_times(struct call *call)
{
    uint64_t *ids = pool_array(&call->requests.pool, PEER_LEASES_MAX, sizeof *ids);

    call->leases = ids;
    call->leases_count = report_leases_from(call_state(call), call->lease + 1, ids);
    if (call->code || call->leases_count == 0) {
        reply_page(call);
    } else {
        call_ask(call, ASK_TIME, call->calls->now + call_patience(call), reply_page);
    }
}

/* The lease of the request is the last one of the page before, or 0. */
void v1_leases(struct call *call)
{
    call_read(call, ask_times);
}
