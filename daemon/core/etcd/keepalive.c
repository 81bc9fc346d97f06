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
    struct call *part;              /* NULL after the part has ended */
    const struct call_input *input; /* the last of its requests */
    uint32_t requests;              /* the number that have not been answered yet */
    mono_ms arrived_at;             /* when the first request arrived */
    uint64_t ttl_s;
    mono_ms answered_at;
    bool is_denied;
};

struct keepalive_stream {                      /* stored in call->own */
    STAILQ_HEAD(, keepalive_renewal) renewals; /* for the stream's oldest requests */
    uint32_t count;
    struct call_input *newest; /* the newest request that has a renewal */
    bool is_shared;            /* a gRPC stream that has had more than one lease */
    struct call_error failure; /* of a part, without a text; code 0 if there is none */
};

static uint64_t lease_of(const struct call_input *input)
{
    return (uint64_t)((const Etcd__LeaseId *)input->request)->id;
}

/* ---- Parts ---- */

static void part_end(void *renewal, const void *ttl_s, const struct call_error *error)
{
    struct keepalive_renewal *r = renewal;
    struct keepalive_stream *s = r->stream->own;

    r->ttl_s = ttl_s ? *(const uint64_t *)ttl_s : 0;
    r->answered_at = r->stream->calls->now;
    r->is_denied = error && error->code == -RD_EPERMISSION;
    if (error && !r->is_denied) {
        s->failure = (struct call_error){.code = error->code, .detail = error->detail};
        r->answered_at = UINT64_MAX;
    }
    call_wake_first(r->stream); /* behind many other calls, the answer would always be stale */
}

static void part_cut(void *renewal, const struct call_error *why)
{
    part_end(renewal, NULL, why);
}

static void part_hold(void *renewal)
{
    const struct call *stream = ((const struct keepalive_renewal *)renewal)->stream;

    stream->sink->hold(stream->client);
}

static void part_done(struct call *part)
{
    (*(struct keepalive_renewal **)part->own)->part = NULL;
    part->frontend->parts--;
}

static void start_part(struct keepalive_renewal *r)
{
    static const struct method method = {etcd_renew, CALL_UNCOUNTED, METHOD_URGENT};
    static const struct sink sink = {.end = part_end, .cut = part_cut, .hold = part_hold};
    const struct call *stream = r->stream;
    struct call *part = r->part = call_new(stream->frontend, &method, &sink, r);

    *(struct keepalive_renewal **)call_alloc_state(part, sizeof(struct keepalive_renewal *),
                                                   part_done) = r;
    part->frontend->parts++;
    part->began = r->arrived_at;
    part->user = stream->user;
    part->retries_elsewhere = stream->retries_elsewhere;
    part->lease = lease_of(r->input);
    if (stream->owner) {
        call_set_owner(part, stream->owner);
    }
    r->answered_at = UINT64_MAX;
    etcd_renew(part);
}

/* ---- Requests ---- */

/* Returns true if the stream should take no more requests because raftd is shutting down. A
 * stream's first request is still answered, because some clients open a stream for each renewal. */
static bool is_stopping(const struct call *call)
{
    return call->frontend->is_draining && call->expects_more && call->lease;
}

static bool may_start(const struct call *call, const struct keepalive_stream *s)
{
    return s->count == 0 ||
           (s->count < STREAM_PARTS_MAX && call->frontend->parts < FRONTEND_PARTS_MAX);
}

/* Creates one renewal for the next request and all directly following requests for the same lease.
 * The Go client repeats a request every 500 ms until it has an answer, so a slow node would
 * otherwise get ten times the work. The renewal begins only after all of these requests have
 * arrived. */
static struct keepalive_renewal *take_with_repeats(const struct call *call,
                                                   struct keepalive_stream *s)
{
    struct call_input *next = s->count ? STAILQ_NEXT(s->newest, link) : STAILQ_FIRST(&call->inputs);
    const struct call_input *first = next;
    uint32_t requests = 0;

    do {
        s->newest = next;
        next = STAILQ_NEXT(next, link);
        requests++;
    } while (next && lease_of(next) == lease_of(first));
    s->count += requests;
    struct keepalive_renewal *r = pool_alloc(&s->newest->pool, sizeof *r);
    *r = (struct keepalive_renewal){
        .input = s->newest, .requests = requests, .arrived_at = first->received_at};
    return r;
}

static void take_requests(struct call *call, struct keepalive_stream *s)
{
    while (s->count < call->inputs_count && may_start(call, s) && !is_stopping(call)) {
        struct keepalive_renewal *r = take_with_repeats(call, s);

        r->stream = call;
        STAILQ_INSERT_TAIL(&s->renewals, r, link);
        s->is_shared |= call->is_duplex && call->lease && call->lease != lease_of(r->input);
        call->lease = lease_of(r->input);
        start_part(r);
    }
}

/* ---- Answers ---- */

static bool is_answered(const struct keepalive_renewal *r)
{
    return r && r->answered_at != UINT64_MAX;
}

/* Returns true if a renewal's result has waited for longer than an election timeout behind other
 * answers, and has to be repeated. Clients count the TTL from the arrival of the answer. */
static bool is_stale(const struct keepalive_renewal *r)
{
    const struct calls *calls = r->stream->calls;

    return is_answered(r) && r->ttl_s &&
           calls->now - r->answered_at > calls->config.election_timeout_ms;
}

static void repeat_stale(const struct call *call, struct keepalive_stream *s)
{
    struct keepalive_renewal *r;

    STAILQ_FOREACH (r, &s->renewals, link) {
        if (is_stale(r) &&
            (r == STAILQ_FIRST(&s->renewals) || call->frontend->parts < FRONTEND_PARTS_MAX)) {
            start_part(r);
        }
    }
}

static void send_first(struct call *call, struct keepalive_stream *s)
{
    struct keepalive_renewal *r = STAILQ_FIRST(&s->renewals);
    Etcd__LeaseResponse *answer = etcd_message(call, &etcd__lease_response__descriptor);

    answer->header = etcd_header_now(call);
    answer->id = (int64_t)lease_of(r->input);
    answer->ttl = (int64_t)r->ttl_s;
    call_send(call, &answer->base);
    if (--r->requests == 0) {
        STAILQ_REMOVE_HEAD(&s->renewals, link);
    }
    s->count--;
    call_drop_request(call);
}

static void serve(struct call *call);

/* Sends the finished renewals' answers in order. Returns false if the call has ended or has to wait
 * for the client. On a shared stream, another user's lease is reported as unknown, because ending
 * the stream would fail the other leases. The first answer to a JSON client does not wait for
 * buffer space. */
static bool send_answers(struct call *call, struct keepalive_stream *s)
{
    const struct keepalive_renewal *r;

    for (bool is_first = true; is_answered(r = STAILQ_FIRST(&s->renewals)); is_first = false) {
        if (r->is_denied && !s->is_shared) {
            etcd_fail(call, ETCD_DENIED);
            return false;
        }
        if ((call->is_duplex || !is_first) && call_block_if_full(call, serve)) {
            return false;
        }
        if (is_stale(r)) {
            repeat_stale(call, s);
        } else {
            send_first(call, s);
        }
    }
    return true;
}

/* ---- Steps ---- */

/* Ends the stream with the error of one of its renewals. A shared stream is cut instead of getting
 * "no leader", because after that error the Go client gives up all leases that require a leader,
 * whereas after a cut it retries. */
static void fail(struct call *call, const struct keepalive_stream *s)
{
    static const struct call_error no_answer = {
        .code = -RD_ENO_LEADER,
        .why = "no leader has renewed a lease of this stream in time: ask another member"};
    const struct call_error failure = s->failure;

    if (s->is_shared && failure.detail == ETCD_NO_LEADER) {
        call_cut(call, &no_answer);
    } else {
        call_end(call, &failure);
    }
}

static void serve(struct call *call)
{
    struct keepalive_stream *s = call->own;

    if (!send_answers(call, s)) {
        return;
    }
    if (s->failure.code) {
        fail(call, s);
        return;
    }
    take_requests(call, s);
    if (is_answered(STAILQ_FIRST(&s->renewals))) {
        call_yield(call, serve);
    } else if (s->count == 0 && is_stopping(call)) {
        call_cut(call, calls_stop_error(false));
    } else if (s->count == 0 && !call->expects_more) {
        call_reply(call, NULL);
    } else {
        call_wait(call, serve);
    }
}

static void done(struct call *call)
{
    const struct keepalive_stream *s = call->own;
    const struct keepalive_renewal *r;

    STAILQ_FOREACH (r, &s->renewals, link) {
        if (r->part) {
            calls_drop(r->part);
        }
    }
}

void etcd_keep_alive(struct call *call)
{
    struct keepalive_stream *s = call_alloc_state(call, sizeof *s, done);

    STAILQ_INIT(&s->renewals);
    serve(call);
}
