/* redirect.c - sends JSON clients to another member if this node has been unable to serve for a
 * while. The node cannot know whether a client has other endpoints, so a lease renewal first gets
 * an error that clients retry. A client that keeps coming back has no working endpoint, and gets
 * "no leader" before its lease could end. A revocation is treated alike, because LavinMQ does not
 * stop before it has an answer. */
#include "base/minmax.h"
#include "core/etcd/handlers.h"
#include "core/raft/membership.h"

enum {
    MARGIN_MS = 500,
    MARGIN_PART = 10, /* the margin is at most a tenth of the TTL */
    /* These three are from LavinMQ. It renews 6.6 s before its lease ends. It pauses after an
     * error, and then waits for each endpoint that does not answer. */
    ASSUMED_LEFT_MS = 5000,
    PAUSE_MS = 200,
    CONNECT_MS = 1000,
};

/* This bit, which no lease id has, is added to the id in a revocation's timers. That keeps them
 * apart from those of a renewal, and independent of the TTL. */
#define REVOCATION (UINT64_C(1) << 63U)

/* ---- When a client has to give up ---- */

static const struct timer *find_give_up_timer(const struct call *call)
{
    const struct call_engine *calls = call->calls;
    const struct timer *repeat = timers_find(&calls->renewal_repeat_timers, call->lease);

    return repeat && repeat->expires_at >= calls->now
               ? timers_find(&calls->renewal_give_up_timers, call->lease)
               : NULL;
}

/* Returns the time until which a request for the call's lease may wait for a leader, or 0 if this
 * node does not know the lease. That is just before the lease could end, so that the client can
 * stop before another one holds its lock. Without a known renewal, the client is assumed to renew
 * after each third of the TTL. */
mono_ms etcd_leader_wait_deadline(const struct call *call)
{
    const struct state_lease *lease = state_find_lease(call_state(call), call->lease);
    mono_ms known = node_lease_lasts_until(call->calls->config.node, call->lease);
    const struct timer *give_up = find_give_up_timer(call);

    if (give_up || !lease) {
        return give_up ? give_up->expires_at : 0;
    }
    mono_ms ttl = lease->ttl_s * 1000;
    return (known ? known : call->started_at + ttl / 3 * 2) - min_u64(MARGIN_MS, ttl / MARGIN_PART);
}

void etcd_clear_retry_timers(struct call_engine *calls, uint64_t lease)
{
    timers_remove(&calls->renewal_repeat_timers, lease);
    timers_remove(&calls->renewal_give_up_timers, lease);
}

/* Returns the time in ms that a client needs to try all other members and come back to this one. A
 * node without members assumes two others. */
static mono_ms time_to_try_others_ms(const struct call_engine *calls)
{
    const struct raft_membership *m = raft_membership(node_raft(calls->config.node));
    const uint32_t others = m->members_count - (membership_find(m, calls->config.id) != NULL);

    return PAUSE_MS + (mono_ms)CONNECT_MS * max_u32(others, 2);
}

/* Records that a client has tried this node for the call's lease, and returns the time at which the
 * client has to give up its search for a working member. If the lease seems to have ended before
 * the first attempt, the client has most likely renewed it through another member. */
static mono_ms record_client_attempt(const struct call *call)
{
    struct call_engine *calls = call->calls;
    const struct timer *first;
    mono_ms ends = etcd_leader_wait_deadline(call);

    ends = find_give_up_timer(call) || ends > call->started_at ? ends
                                                               : call->started_at + ASSUMED_LEFT_MS;
    while ((first = timers_earliest(&calls->renewal_repeat_timers)) != NULL &&
           first->expires_at < calls->now) {
        etcd_clear_retry_timers(calls, first->id);
    }
    timers_set(&calls->renewal_give_up_timers, call->lease, ends);
    timers_set(&calls->renewal_repeat_timers, call->lease,
               calls->now + time_to_try_others_ms(calls) + CALL_RETRY_MS);
    return ends;
}

static bool has_time_to_try_others(const struct call *call)
{
    const mono_ms back_at = call->calls->now + time_to_try_others_ms(call->calls);
    const mono_ms ends = record_client_attempt(call);

    return back_at < ends;
}

/* ---- A member that may recover ---- */

static void fail_with_retryable_error(struct call *call)
{
    etcd_fail(call, node_is_removed(call->calls->config.node) ? ETCD_REMOVED : ETCD_TIMED_OUT);
}

static bool is_out_of_service(const struct call_engine *calls)
{
    return calls->is_behind || node_is_cut_off(calls->config.node, calls->now) ||
           calls_lack_leader(calls, CALL_LEADERLESS_T);
}

/* Only a client that moves on to other members is turned away. Other clients may not repeat a
 * renewal, so theirs waits for as long as it could succeed. */
bool etcd_try_redirect_renewal(struct call *call)
{
    if (!call->retries_elsewhere || !is_out_of_service(call->calls) ||
        !has_time_to_try_others(call)) {
        return false;
    }
    call_record_renewal(call);
    call_yield(call, fail_with_retryable_error);
    return true;
}

/* ---- A revocation that cannot reach a leader ---- */

/* Returns true if this node should refuse a lease revocation because it cannot reach a leader. A
 * node that is behind has a leader, and still forwards each revocation. */
static bool refuses_revocation(const struct call_engine *calls, bool moves_on)
{
    return node_is_removed(calls->config.node)
               ? moves_on
               : !calls->is_behind && calls_lack_leader(calls, CALL_ISOLATED_T);
}

/* Refuses a lease revocation: with an error that makes the client try another member while there is
 * time, and otherwise with "no leader". Another member may have a leader, and a revocation there
 * frees a lock before its TTL. */
static void refuse_revocation(struct call *call)
{
    const Etcd__LeaseId *request = call_request(call);

    call->lease = (uint64_t)request->id | REVOCATION;
    if (call->retries_elsewhere && call->calls->now < record_client_attempt(call)) {
        fail_with_retryable_error(call);
    } else {
        etcd_fail(call, ETCD_NO_LEADER);
    }
}

/* ---- A node without the cluster's data ---- */

static void refuse_renewal(struct call *call)
{
    const Etcd__LeaseId *request = call_request(call);

    call->lease = request ? (uint64_t)request->id : 0;
    if (has_time_to_try_others(call)) {
        fail_with_retryable_error(call);
    } else {
        etcd_fail(call, ETCD_NO_LEADER);
    }
}

/* A removed node refuses even serializable reads, because its keys never change again. A node that
 * was emptied is at level 1 until it has joined. */
const struct method *etcd_handler_or_redirect(const struct call_engine *calls,
                                              const struct etcd_method *method, bool moves_on)
{
    static const struct method renewal = {refuse_renewal, CALL_READ, METHOD_URGENT};
    static const struct method revocation = {refuse_revocation, CALL_WRITE, METHOD_URGENT};
    static const struct method other = {fail_with_retryable_error, CALL_UNCOUNTED, 0};
    const bool is_removed = node_is_removed(calls->config.node);
    const bool is_empty = state_level(node_state(calls->config.node)) < 2;

    if (method->flags & ETCD_RENEWS && (is_removed || (moves_on && is_empty))) {
        return &renewal;
    }
    if (method->flags & ETCD_REVOKES && refuses_revocation(calls, moves_on)) {
        return &revocation;
    }
    return is_removed && method->handler.flags & METHOD_LEVEL_2 ? &other : &method->handler;
}
