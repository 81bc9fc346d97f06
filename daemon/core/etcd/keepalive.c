/* keepalive.c - etcd's call LeaseKeepAlive. The Go client renews all of its leases on one stream.
 * Each request runs as a separate call, a *part*, so the rules of etcd_renew() hold for each lease,
 * and the node sends all of them to the leader together. The stream puts the answers in order. */
#include "base/err.h"
#include "core/call/calls.h"
#include "core/etcd/handlers.h"

/* The most parts of one stream, and of all streams of a front end. A stream may always have one. */
enum { STREAM_PARTS_MAX = 1024, FRONTEND_PARTS_MAX = 2048 };

struct
    keepalive_renewal { /* for a request and its repeats; allocated in the pool of the last one */
    STAILQ_ENTRY(keepalive_renewal) link;
    struct call *stream;
    struct call *renewal_call;             /* NULL after the part has ended */
    const struct call_input *last_request; /* the last of its requests */
    uint32_t unanswered_requests;          /* the number that have not been answered yet */
    mono_ms arrived_at;                    /* when the first request arrived */
    uint64_t ttl_s;
    mono_ms answered_at;
    bool is_denied;
};

struct keepalive_stream {                      /* stored in call->own */
    STAILQ_HEAD(, keepalive_renewal) renewals; /* for the stream's oldest requests */
    uint32_t pending_requests;
    struct call_input *newest_request; /* the newest request that has a renewal */
    bool has_multiple_leases;          /* a gRPC stream that has had more than one lease */
    struct call_error failure;         /* of a part, without a text; code 0 if there is none */
};

static uint64_t request_lease_id(const struct call_input *input)
{
    return (uint64_t)((const Etcd__LeaseId *)input->request)->id;
}

/* ---- Parts ---- */

static void on_renewal_result(void *renewal, const void *ttl_s, const struct call_error *error)
{
    struct keepalive_renewal *r = renewal;
    struct keepalive_stream *s = r->stream->handler_state;

    r->ttl_s = ttl_s ? *(const uint64_t *)ttl_s : 0;
    r->answered_at = r->stream->calls->now;
    r->is_denied = error && error->code == -RD_EPERMISSION;
    if (error && !r->is_denied) {
        s->failure = (struct call_error){.code = error->code,
                                         .protocol_error_code = error->protocol_error_code};
        r->answered_at = UINT64_MAX;
    }
    call_wake_first(r->stream); /* behind many other calls, the answer would always be stale */
}

static void on_renewal_aborted(void *renewal, const struct call_error *why)
{
    on_renewal_result(renewal, NULL, why);
}

static void keep_stream_open(void *renewal)
{
    const struct call *stream = ((const struct keepalive_renewal *)renewal)->stream;

    stream->sink->watch_for_disconnect(stream->client);
}

static void on_renewal_call_freed(struct call *part)
{
    (*(struct keepalive_renewal **)part->handler_state)->renewal_call = NULL;
    part->frontend->stream_subcall_count--;
}

static void start_renewal_call(struct keepalive_renewal *r)
{
    static const struct method method = {etcd_renew, CALL_UNCOUNTED, METHOD_URGENT};
    static const struct call_transport sink = {.end_call = on_renewal_result,
                                               .abort_call = on_renewal_aborted,
                                               .watch_for_disconnect = keep_stream_open};
    const struct call *stream = r->stream;
    struct call *part = r->renewal_call = call_new(stream->frontend, &method, &sink, r);

    *(struct keepalive_renewal **)call_alloc_state(part, sizeof(struct keepalive_renewal *),
                                                   on_renewal_call_freed) = r;
    part->frontend->stream_subcall_count++;
    part->started_at = r->arrived_at;
    part->user = stream->user;
    part->retries_elsewhere = stream->retries_elsewhere;
    part->lease = request_lease_id(r->last_request);
    if (stream->lease_owner) {
        call_set_owner(part, stream->lease_owner);
    }
    r->answered_at = UINT64_MAX;
    etcd_renew(part);
}

/* ---- Requests ---- */

/* Returns true if the stream should take no more requests because raftd is shutting down. A
 * stream's first request is still answered, because some clients open a stream for each renewal. */
static bool is_shutting_down(const struct call *call)
{
    return call->frontend->is_draining && call->expects_more_requests && call->lease;
}

static bool may_start_renewal(const struct call *call, const struct keepalive_stream *s)
{
    return s->pending_requests == 0 || (s->pending_requests < STREAM_PARTS_MAX &&
                                        call->frontend->stream_subcall_count < FRONTEND_PARTS_MAX);
}

/* Creates one renewal for the next request and all directly following requests for the same lease.
 * The Go client repeats a request every 500 ms until it has an answer, so a slow node would
 * otherwise get ten times the work. The renewal begins only after all of these requests have
 * arrived. */
static struct keepalive_renewal *merge_repeated_requests(const struct call *call,
                                                         struct keepalive_stream *s)
{
    struct call_input *next = s->pending_requests ? STAILQ_NEXT(s->newest_request, link)
                                                  : STAILQ_FIRST(&call->pending_requests);
    const struct call_input *first = next;
    uint32_t requests = 0;

    do {
        s->newest_request = next;
        next = STAILQ_NEXT(next, link);
        requests++;
    } while (next && request_lease_id(next) == request_lease_id(first));
    s->pending_requests += requests;
    struct keepalive_renewal *r = pool_alloc(&s->newest_request->pool, sizeof *r);
    *r = (struct keepalive_renewal){.last_request = s->newest_request,
                                    .unanswered_requests = requests,
                                    .arrived_at = first->received_at};
    return r;
}

static void start_pending_renewals(struct call *call, struct keepalive_stream *s)
{
    while (s->pending_requests < call->pending_count && may_start_renewal(call, s) &&
           !is_shutting_down(call)) {
        struct keepalive_renewal *r = merge_repeated_requests(call, s);

        r->stream = call;
        STAILQ_INSERT_TAIL(&s->renewals, r, link);
        s->has_multiple_leases |=
            call->is_duplex && call->lease && call->lease != request_lease_id(r->last_request);
        call->lease = request_lease_id(r->last_request);
        start_renewal_call(r);
    }
}

/* ---- Answers ---- */

static bool renewal_is_answered(const struct keepalive_renewal *r)
{
    return r && r->answered_at != UINT64_MAX;
}

/* Returns true if a renewal's result has waited for longer than an election timeout behind other
 * answers, and has to be repeated. Clients count the TTL from the arrival of the answer. */
static bool renewal_result_is_stale(const struct keepalive_renewal *r)
{
    const struct call_engine *calls = r->stream->calls;

    return renewal_is_answered(r) && r->ttl_s &&
           calls->now - r->answered_at > calls->config.election_timeout_ms;
}

static void repeat_stale_renewals(const struct call *call, struct keepalive_stream *s)
{
    struct keepalive_renewal *r;

    STAILQ_FOREACH (r, &s->renewals, link) {
        if (renewal_result_is_stale(r) &&
            (r == STAILQ_FIRST(&s->renewals) ||
             call->frontend->stream_subcall_count < FRONTEND_PARTS_MAX)) {
            start_renewal_call(r);
        }
    }
}

static void send_oldest_answer(struct call *call, struct keepalive_stream *s)
{
    struct keepalive_renewal *r = STAILQ_FIRST(&s->renewals);
    Etcd__LeaseResponse *answer = etcd_new_scratch_message(call, &etcd__lease_response__descriptor);

    answer->header = etcd_current_header(call);
    answer->id = (int64_t)request_lease_id(r->last_request);
    answer->ttl = (int64_t)r->ttl_s;
    call_send(call, &answer->base);
    if (--r->unanswered_requests == 0) {
        STAILQ_REMOVE_HEAD(&s->renewals, link);
    }
    s->pending_requests--;
    call_drop_request(call);
}

static void serve_stream(struct call *call);

/* Sends the finished renewals' answers in order. Returns false if the call has ended or has to wait
 * for the client. On a shared stream, another user's lease is reported as unknown, because ending
 * the stream would fail the other leases. The first answer to a JSON client does not wait for
 * buffer space. */
static bool send_answers(struct call *call, struct keepalive_stream *s)
{
    const struct keepalive_renewal *r;

    for (bool is_first = true; renewal_is_answered(r = STAILQ_FIRST(&s->renewals));
         is_first = false) {
        if (r->is_denied && !s->has_multiple_leases) {
            etcd_fail(call, ETCD_DENIED);
            return false;
        }
        if ((call->is_duplex || !is_first) && call_block_if_full(call, serve_stream)) {
            return false;
        }
        if (renewal_result_is_stale(r)) {
            repeat_stale_renewals(call, s);
        } else {
            send_oldest_answer(call, s);
        }
    }
    return true;
}

/* ---- Steps ---- */

/* Ends the stream with the error of one of its renewals. A shared stream is cut instead of getting
 * "no leader", because after that error the Go client gives up all leases that require a leader,
 * whereas after a cut it retries. */
static void fail_stream(struct call *call, const struct keepalive_stream *s)
{
    static const struct call_error no_answer = {
        .code = -RD_ENO_LEADER,
        .why = "no leader has renewed a lease of this stream in time: ask another member"};
    const struct call_error failure = s->failure;

    if (s->has_multiple_leases && failure.protocol_error_code == ETCD_NO_LEADER) {
        call_abort_for_retry(call, &no_answer);
    } else {
        call_end_with_error(call, &failure);
    }
}

static void serve_stream(struct call *call)
{
    struct keepalive_stream *s = call->handler_state;

    if (!send_answers(call, s)) {
        return;
    }
    if (s->failure.code) {
        fail_stream(call, s);
        return;
    }
    start_pending_renewals(call, s);
    if (renewal_is_answered(STAILQ_FIRST(&s->renewals))) {
        call_yield(call, serve_stream);
    } else if (s->pending_requests == 0 && is_shutting_down(call)) {
        call_abort_for_retry(call, calls_shutdown_error(false));
    } else if (s->pending_requests == 0 && !call->expects_more_requests) {
        call_reply(call, NULL);
    } else {
        call_wait(call, serve_stream);
    }
}

static void cancel_running_renewals(struct call *call)
{
    const struct keepalive_stream *s = call->handler_state;
    const struct keepalive_renewal *r;

    STAILQ_FOREACH (r, &s->renewals, link) {
        if (r->renewal_call) {
            calls_detach_client(r->renewal_call);
        }
    }
}

void etcd_keep_alive(struct call *call)
{
    struct keepalive_stream *s = call_alloc_state(call, sizeof *s, cancel_running_renewals);

    STAILQ_INIT(&s->renewals);
    serve_stream(call);
}
