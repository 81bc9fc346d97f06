/* What an rpc sends: headers, messages, and its status. The code of the status decides which calls
 * clients retry (docs/design/api.md). */
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "core/call/calls.h"
#include "ports/api/exchange.h"
#include "ports/api/grpc_internal.h"

enum { TEXT_MAX = NODE_MESSAGE_SIZE + 16, LASTING = NGHTTP2_NV_FLAG_NO_COPY_VALUE };

/* Returns an HTTP/2 header for nghttp2. It drops the const of the strings, because nghttp2's fields
 * have none, although it only reads them. */
static nghttp2_nv header(const char *name, const char *value, unsigned flags)
{
    nghttp2_nv nv = {.namelen = strlen(name),
                     .valuelen = strlen(value),
                     .flags = (uint8_t)(NGHTTP2_NV_FLAG_NO_COPY_NAME | flags)};

    memcpy(&nv.name, &name, sizeof name);
    memcpy(&nv.value, &value, sizeof value);
    return nv;
}

static size_t put_head(nghttp2_nv to[2], const char *status)
{
    to[0] = header(":status", status, LASTING);
    to[1] = header("content-type", "application/grpc", LASTING);
    return 2;
}

static size_t put_status(nghttp2_nv to[2], const struct rpc *r)
{
    static const char codes[][3] = {"0", "1",  "2",  "3",  "4",  "5",  "6",  "7", "8",
                                    "9", "10", "11", "12", "13", "14", "15", "16"};

    to[0] = header("grpc-status", codes[r->code], LASTING);
    if (!r->text) {
        return 1;
    }
    to[1] = header("grpc-message", r->text, 0);
    return 2;
}

/* ---- Messages ---- */

/* Begins the next round, and resumes the postponed rpcs. Returns false if there are none, or if the
 * connection's window is closed, because some rpcs may then not have had their frame of this
 * round. */
bool session_next_round(struct session *s)
{
    struct rpc *r;

    if (TAILQ_EMPTY(&s->postponed) || nghttp2_session_get_remote_window_size(s->h2) <= 0) {
        return false;
    }
    s->round++;
    while ((r = TAILQ_FIRST(&s->postponed)) != NULL) {
        rpc_set_postponed(r, false);
        (void)nghttp2_session_resume_data(s->h2, r->id);
    }
    return true;
}

/* Fills one DATA frame of an rpc for nghttp2. nghttp2 asks the oldest stream until it has nothing
 * left, so for fairness an rpc that has had its frame of this round is deferred. */
static ssize_t provide_data(nghttp2_session *h2, int32_t id, uint8_t *to, size_t room,
                            uint32_t *flags, nghttp2_data_source *source, void *session)
{
    struct rpc *r = source->ptr;
    size_t size = 0;
    nghttp2_nv trailers[2];

    (void)session;
    if (r->round > r->session->round && !STAILQ_EMPTY(&r->out)) {
        rpc_set_postponed(r, true);
        return NGHTTP2_ERR_DEFERRED;
    }
    while (size < room && !STAILQ_EMPTY(&r->out)) {
        size += grpc_outgoing_read(STAILQ_FIRST(&r->out), to + size, room - size);
        if (STAILQ_FIRST(&r->out)->left == 0) {
            rpc_drop_output(r);
        }
    }
    r->waits_since[FLOW_OUT] = 0;
    if (size > 0) {
        r->round = r->session->round + 1;
        r->session->has_sent = true;
    }
    if (STAILQ_EMPTY(&r->out) && r->has_status) {
        *flags = NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
        (void)nghttp2_submit_trailer(h2, id, trailers, put_status(trailers, r));
        return (ssize_t)size;
    }
    r->is_deferred = size == 0;
    return r->is_deferred ? NGHTTP2_ERR_DEFERRED : (ssize_t)size;
}

/* Submits the response headers, and chooses the round in which the answer starts. If other rpcs
 * wait for the next round, a new answer does, too, because a steady flow of calls would keep the
 * current round from ending. Keepalives and revocations join the current round, and go first. */
static void begin_answer(struct rpc *r)
{
    static const nghttp2_extpri first = {.urgency = NGHTTP2_EXTPRI_URGENCY_HIGH};
    const nghttp2_data_provider body = {{.ptr = r}, provide_data};
    struct session *s = r->session;
    nghttp2_nv head[2];

    if (method_lane(&r->method->method) == LANE_URGENT) {
        (void)nghttp2_session_change_extpri_stream_priority(s->h2, r->id, &first, 1);
    } else if (!TAILQ_EMPTY(&s->postponed)) {
        r->round = s->round + 1;
    }
    (void)nghttp2_submit_response(s->h2, r->id, head, put_head(head, "200"), &body);
}

static void flush(struct rpc *r)
{
    if (!r->has_headers) {
        begin_answer(r);
    } else if (r->is_deferred) {
        (void)nghttp2_session_resume_data(r->session->h2, r->id);
    }
    r->has_headers = true;
    r->is_deferred = false;
    session_wake(r->session);
}

static void send_message(void *rpc, const void *message)
{
    struct rpc *r = rpc;
    struct grpc *g = r->session->grpc;
    size_t size = protobuf_c_message_get_packed_size(message);

    if (size > INT32_MAX) {
        const struct call_error error = etcd_error(ETCD_ANSWER_TOO_LARGE);

        rpc_refuse(r, &error);
    } else if (!r->has_status) {
        struct grpc_outgoing *p =
            grpc_outgoing_new(&g->heap, message, (uint32_t)size, &g->calls->scratch);

        STAILQ_INSERT_TAIL(&r->out, p, link);
        rpc_charge(r, FLOW_OUT, p->memory);
        flush(r);
    }
}

/* ---- The status ---- */

static char *percent_encoded(struct heap *heap, const char *text)
{
    static const char digits[] = "0123456789ABCDEF";
    char *encoded = heap_alloc(heap, 3 * strlen(text) + 1), *to = encoded;

    for (const uint8_t *c = (const uint8_t *)text; *c; c++) {
        if (*c < ' ' || *c > '~' || *c == '%') {
            *to++ = '%';
            *to++ = digits[*c / 16];
            *to++ = digits[*c % 16];
        } else {
            *to++ = (char)*c;
        }
    }
    *to = 0;
    return encoded;
}

/* Sets the rpc's final status, drops its input, and abandons its call. Returns false if the rpc
 * already has a status. */
static bool set_status(struct rpc *r, struct etcd_status status)
{
    if (r->has_status) {
        return false;
    }
    r->has_status = true;
    r->code = status.code;
    r->text = status.text ? percent_encoded(&r->session->grpc->heap, status.text) : NULL;
    rpc_set_ready(r, false);
    rpc_drop_input(r, r->in.size);
    if (r->call) {
        calls_abandon(r->call);
    }
    return true;
}

static void send_only_status(struct rpc *r, const char *http_status)
{
    nghttp2_nv all[4];
    size_t count = put_head(all, http_status);

    (void)nghttp2_submit_response(r->session->h2, r->id, all, count + put_status(all + count, r),
                                  NULL);
    session_wake(r->session);
}

/* Ends the rpc with `status`. If a write may have been applied, UNAVAILABLE is sent after separate
 * headers, because gRPC's own retry repeats no call that has received headers. */
static void finish(struct rpc *r, struct etcd_status status, bool may_have_written)
{
    if (!set_status(r, status)) {
        return;
    }
    if (r->has_headers || (may_have_written && status.code == CODE_UNAVAILABLE)) {
        flush(r);
    } else {
        send_only_status(r, "200");
    }
}

static void finish_cut(struct rpc *r, const char *why, bool may_have_written)
{
    char text[TEXT_MAX];

    (void)snprintf(text, sizeof text, "raftd: %s", why);
    finish(r, (struct etcd_status){CODE_UNAVAILABLE, text}, may_have_written);
}

void rpc_cut(struct rpc *r, const char *why)
{
    finish_cut(r, why, false);
}

void rpc_expire(struct rpc *r)
{
    finish(r, (struct etcd_status){CODE_DEADLINE, "context deadline exceeded"}, false);
}

void rpc_refuse(struct rpc *r, const struct call_error *error)
{
    if (!r->has_status) {
        exchange_count(r->session->grpc->config.stats, error);
        finish(r, etcd_translate(error), false);
    }
}

void rpc_refuse_http(struct rpc *r, const char *status, const char *why)
{
    if (set_status(r, (struct etcd_status){CODE_INVALID, why})) {
        send_only_status(r, status);
    }
}

/* Resets the stream with INTERNAL_ERROR, because after CANCEL, Go would repeat a write. The unsent
 * messages are freed when the stream is closed. */
void rpc_reset(struct rpc *r)
{
    (void)set_status(r, (struct etcd_status){CODE_UNAVAILABLE, NULL});
    (void)nghttp2_submit_rst_stream(r->session->h2, NGHTTP2_FLAG_NONE, r->id,
                                    NGHTTP2_INTERNAL_ERROR);
    session_wake(r->session);
}

/* ---- The sink ---- */

/* Sends the answer or the error of a finished call. A long-lived call that hits a limit gets
 * UNAVAILABLE, because after a refusal the client would give up, although another member may have
 * room. */
static void end(void *rpc, const void *answer, const struct call_error *error)
{
    struct rpc *r = rpc;
    const struct call *call = r->call;

    r->call = NULL;
    if (answer) {
        send_message(r, answer);
    }
    if (error) {
        exchange_count(r->session->grpc->config.stats, error);
    }
    if (!error) {
        finish(r, (struct etcd_status){0}, false);
    } else if (error->code == -RD_ETOO_MANY && error->why &&
               call->method->flags & (METHOD_HELD | METHOD_CLIENT_STAYS)) {
        finish_cut(r, error->why, false);
    } else {
        finish(r, etcd_status_of(r->method, call, error), call->kind == CALL_WRITE);
    }
    rpc_release(r);
}

/* Ends an rpc whose call was aborted. Only clients that have asked for "no leader" get that error,
 * because clients give up their watches when they see it. */
static void cut(void *rpc, const struct call_error *why)
{
    struct rpc *r = rpc;
    bool writes = r->call->kind == CALL_WRITE && !r->call->is_held;

    r->call = NULL;
    if (why && r->wants_leader && (why->code == -RD_ENO_QUORUM || why->code == -RD_ENO_LEADER)) {
        const struct call_error no_leader = etcd_error(ETCD_NO_LEADER);

        finish(r, etcd_translate(&no_leader), writes);
    } else if (why) {
        finish_cut(r, why->why, writes);
    }
    rpc_release(r);
}

static void hold(void *rpc)
{
    (void)rpc; /* a client that leaves is always noticed */
}

/* Returns true if the rpc may queue another message. While memory is short, only calls that are not
 * held may, one message at a time: the answers to keepalives are small, and must not wait for the
 * slow watches of others. */
static bool has_room(void *rpc)
{
    const struct rpc *r = rpc;

    if (grpc_exceeds_memory(r->session->grpc, FLOW_OUT)) {
        return !r->call->is_held && r->memory[FLOW_OUT] == 0;
    }
    return r->memory[FLOW_OUT] < RPC_UNREAD_MAX;
}

static bool fits(void *rpc, size_t size)
{
    const struct rpc *r = rpc;

    if (size > INT32_MAX) {
        return r->call->kind != CALL_WRITE; /* send_message() reports the reason to a reader */
    }
    return size <= RPC_SMALL_MAX || session_has_memory(r->session, FLOW_OUT, size);
}

const struct sink rpc_sink = {send_message, end, cut, hold, has_room, fits};
