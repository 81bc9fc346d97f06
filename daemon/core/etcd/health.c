/* gRPC's own health service. As in etcd, the only service that it knows has the empty name. */
#include "core/call/calls.h"
#include "core/etcd/handlers.h"

#define STATUS(name) ETCD__HEALTH_CHECK_RESPONSE__SERVING_STATUS__##name

bool etcd_is_healthy(const struct call_engine *calls)
{
    return !calls->leaderless_since && !node_is_removed(calls->config.node) &&
           !node_is_unwritable(calls->config.node, calls->now) &&
           !node_is_cut_off(calls->config.node, calls->now) &&
           state_level(node_state(calls->config.node)) >= 2;
}

static Etcd__HealthCheckResponse build_health_response(const struct call *call)
{
    Etcd__HealthCheckResponse answer = ETCD__HEALTH_CHECK_RESPONSE__INIT;

    answer.status = etcd_is_healthy(call->calls) ? STATUS(SERVING) : STATUS(NOT_SERVING);
    if (((const Etcd__HealthCheckRequest *)call_request(call))->service[0]) {
        answer.status = STATUS(SERVICE_UNKNOWN);
    }
    return answer;
}

void etcd_check_health(struct call *call)
{
    const Etcd__HealthCheckResponse answer = build_health_response(call);

    if (answer.status == STATUS(SERVICE_UNKNOWN)) {
        etcd_fail(call, ETCD_NO_SERVICE);
    } else {
        etcd_reply(call, &answer.base);
    }
}

static void send_health(struct call *call)
{
    Etcd__HealthCheckResponse answer = build_health_response(call), *sent = call->handler_state;

    if (call->frontend->is_draining) {
        call_abort_for_retry(call, calls_shutdown_error(false));
    } else if (!call_block_if_full(call, send_health)) {
        if (answer.status != sent->status) {
            sent->status = answer.status;
            call_send(call, &answer.base);
        }
        call_wait(call, send_health);
    }
}

void etcd_watch_health(struct call *call)
{
    (void)call_alloc_state(call, sizeof(Etcd__HealthCheckResponse), NULL);
    call->survives_leader_loss = true;
    call->on_shutdown = send_health;
    send_health(call);
}

static void wake_if_health_watch(struct call *call)
{
    if (call->method->run == etcd_watch_health) {
        call_wake(call);
    }
}

void etcd_wake_health_watches(struct frontend *port)
{
    struct etcd_context *context = port->context;

    if (context->is_healthy != etcd_is_healthy(port->calls)) {
        context->is_healthy = !context->is_healthy;
        calls_each(port->calls, wake_if_health_watch);
    }
}
