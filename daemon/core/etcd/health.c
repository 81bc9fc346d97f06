/* gRPC's own health service. As in etcd, the only service that it knows has the empty name. */
#include "core/call/calls.h"
#include "core/etcd/handlers.h"

#define STATUS(name) ETCD__HEALTH_CHECK_RESPONSE__SERVING_STATUS__##name

bool etcd_is_healthy(const struct calls *calls)
{
    return !calls->leaderless_since && !node_is_removed(calls->config.node) &&
           !node_is_unwritable(calls->config.node, calls->now) &&
           !node_is_cut_off(calls->config.node, calls->now) &&
           state_level(node_state(calls->config.node)) >= 2;
}

static Etcd__HealthCheckResponse health_of(const struct call *call)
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
    const Etcd__HealthCheckResponse answer = health_of(call);

    if (answer.status == STATUS(SERVICE_UNKNOWN)) {
        etcd_fail(call, ETCD_NO_SERVICE);
    } else {
        etcd_reply(call, &answer.base);
    }
}

static void send_health(struct call *call)
{
    Etcd__HealthCheckResponse answer = health_of(call), *sent = call->own;

    if (call->frontend->is_draining) {
        call_cut(call, calls_stop_error(false));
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
    call->stop = send_health;
    send_health(call);
}

static void wake(struct call *call)
{
    if (call->method->run == etcd_watch_health) {
        call_wake(call);
    }
}

void etcd_health_turn(struct frontend *port)
{
    struct etcd_context *context = port->context;

    if (context->is_healthy != etcd_is_healthy(port->calls)) {
        context->is_healthy = !context->is_healthy;
        calls_each(port->calls, wake);
    }
}
