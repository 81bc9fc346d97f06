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
static nghttp2_nv make_header(const char *name, const char *value, unsigned flags)
{
    nghttp2_nv nv = {.namelen = strlen(name),
                     .valuelen = strlen(value),
                     .flags = (uint8_t)(NGHTTP2_NV_FLAG_NO_COPY_NAME | flags)};

    memcpy(&nv.name, &name, sizeof name);
    memcpy(&nv.value, &value, sizeof value);
    return nv;
}

static size_t put_response_headers(nghttp2_nv to[2], const char *status)
{
    to[0] = make_header(":status", status, LASTING);
    to[1] = make_header("content-type", "application/grpc", LASTING);
    return 2;
}

static size_t put_status_trailers(nghttp2_nv to[2], const struct rpc *r)
{
    static const char codes[][3] = {"0", "1",  "2",  "3",  "4",  "5",  "6",  "7", "8",
                                    "9", "10", "11", "12", "13", "14", "15", "16"};

    to[0] = make_header("grpc-status", codes[r->status_code], LASTING);
    if (!r->status_text) {
        return 1;
    }
    to[1] = make_header("grpc-message", r->status_text, 0);
    return 2;
}

/* ---- Messages ---- */

/* Begins the next round, and resumes the postponed rpcs. Returns false if there are none, or if the
 * connection's window is closed, because some rpcs may then not have had their frame of this
 * round. */
bool session_next_send_round(struct grpc_session *s)
{
    struct rpc *r;

    if (TAILQ_EMPTY(&s->next_round_rpcs) ||
        nghttp2_session_get_remote_window_size(s->nghttp2) <= 0) {
        return false;
    }
    s->send_round++;
    while ((r = TAILQ_FIRST(&s->next_round_rpcs)) != NULL) {
        rpc_set_awaits_round(r, false);
        (void)nghttp2_session_resume_data(s->nghttp2, r->stream_id);
    }
    return true;
}

/* Fills one DATA frame of an rpc for nghttp2. nghttp2 asks the oldest stream until it has nothing
 * left, so for fairness an rpc that has had its frame of this round is deferred. */
static ssize_t fill_data_frame(nghttp2_session *h2, int32_t id, uint8_t *to, size_t room,
                               uint32_t *flags, nghttp2_data_source *source, void *session)
{
    struct rpc *r = source->ptr;
    size_t size = 0;
    nghttp2_nv trailers[2];

    (void)session;
    if (r->next_send_round > r->session->send_round && !STAILQ_EMPTY(&r->out)) {
        rpc_set_awaits_round(r, true);
        return NGHTTP2_ERR_DEFERRED;
    }
    while (size < room && !STAILQ_EMPTY(&r->out)) {
        size += grpc_outgoing_read(STAILQ_FIRST(&r->out), to + size, room - size);
        if (STAILQ_FIRST(&r->out)->unsent_bytes == 0) {
            rpc_drop_first_output(r);
        }
    }
    r->client_wait_since[FLOW_OUT] = 0;
    if (size > 0) {
        r->next_send_round = r->session->send_round + 1;
        r->session->has_sent_since_sweep = true;
    }
    if (STAILQ_EMPTY(&r->out) && r->has_final_status) {
        *flags = NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
        (void)nghttp2_submit_trailer(h2, id, trailers, put_status_trailers(trailers, r));
        return (ssize_t)size;
    }
    r->awaits_output = size == 0;
    return r->awaits_output ? NGHTTP2_ERR_DEFERRED : (ssize_t)size;
}

/* Submits the response headers, and chooses the round in which the answer starts. If other rpcs
 * wait for the next round, a new answer does, too, because a steady flow of calls would keep the
 * current round from ending. Keepalives and revocations join the current round, and go first. */
static void begin_answer(struct rpc *r)
{
    static const nghttp2_extpri first = {.urgency = NGHTTP2_EXTPRI_URGENCY_HIGH};
    const nghttp2_data_provider body = {{.ptr = r}, fill_data_frame};
    struct grpc_session *s = r->session;
    nghttp2_nv head[2];

    if (method_lane(&r->method->handler) == LANE_URGENT) {
        (void)nghttp2_session_change_extpri_stream_priority(s->nghttp2, r->stream_id, &first, 1);
    } else if (!TAILQ_EMPTY(&s->next_round_rpcs)) {
        r->next_send_round = s->send_round + 1;
    }
    (void)nghttp2_submit_response(s->nghttp2, r->stream_id, head, put_response_headers(head, "200"),
                                  &body);
}

static void schedule_rpc_output(struct rpc *r)
{
    if (!r->has_sent_headers) {
        begin_answer(r);
    } else if (r->awaits_output) {
        (void)nghttp2_session_resume_data(r->session->nghttp2, r->stream_id);
    }
    r->has_sent_headers = true;
    r->awaits_output = false;
    session_schedule_write(r->session);
}

static void send_message(void *rpc, const void *message)
{
    struct rpc *r = rpc;
    struct grpc *g = r->session->grpc;
    size_t size = protobuf_c_message_get_packed_size(message);

    if (size > INT32_MAX) {
        const struct call_error error = etcd_failure_to_error(ETCD_ANSWER_TOO_LARGE);

        rpc_refuse(r, &error);
    } else if (!r->has_final_status) {
        struct grpc_outgoing *p =
            grpc_outgoing_new(&g->heap, message, (uint32_t)size, &g->calls->scratch);

        STAILQ_INSERT_TAIL(&r->out, p, link);
        rpc_charge_memory(r, FLOW_OUT, p->memory_bytes);
        schedule_rpc_output(r);
    }
}

/* ---- The status ---- */

static char *percent_encoded(struct small_block_cache *heap, const char *text)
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
static bool set_final_status(struct rpc *r, struct etcd_status status)
{
    if (r->has_final_status) {
        return false;
    }
    r->has_final_status = true;
    r->status_code = status.code;
    r->status_text = status.text ? percent_encoded(&r->session->grpc->heap, status.text) : NULL;
    rpc_set_ready(r, false);
    rpc_drop_input(r, r->in.size);
    if (r->call) {
        calls_mark_client_left(r->call);
    }
    return true;
}

static void send_only_status(struct rpc *r, const char *http_status)
{
    nghttp2_nv all[4];
    size_t count = put_response_headers(all, http_status);

    (void)nghttp2_submit_response(r->session->nghttp2, r->stream_id, all,
                                  count + put_status_trailers(all + count, r), NULL);
    session_schedule_write(r->session);
}

/* Ends the rpc with `status`. If a write may have been applied, UNAVAILABLE is sent after separate
 * headers, because gRPC's own retry repeats no call that has received headers. */
static void finish_with_status(struct rpc *r, struct etcd_status status, bool may_have_written)
{
    if (!set_final_status(r, status)) {
        return;
    }
    if (r->has_sent_headers || (may_have_written && status.code == CODE_UNAVAILABLE)) {
        schedule_rpc_output(r);
    } else {
        send_only_status(r, "200");
    }
}

static void finish_unavailable(struct rpc *r, const char *why, bool may_have_written)
{
    char text[TEXT_MAX];

    (void)snprintf(text, sizeof text, "raftd: %s", why);
    finish_with_status(r, (struct etcd_status){CODE_UNAVAILABLE, text}, may_have_written);
}

void rpc_abort_unavailable(struct rpc *r, const char *why)
{
    finish_unavailable(r, why, false);
}

void rpc_expire(struct rpc *r)
{
    finish_with_status(r, (struct etcd_status){CODE_DEADLINE, "context deadline exceeded"}, false);
}

void rpc_refuse(struct rpc *r, const struct call_error *error)
{
    if (!r->has_final_status) {
        exchange_count_error(r->session->grpc->config.stats, error);
        finish_with_status(r, etcd_error_to_status(error), false);
    }
}

void rpc_refuse_with_http_status(struct rpc *r, const char *status, const char *why)
{
    if (set_final_status(r, (struct etcd_status){CODE_INVALID, why})) {
        send_only_status(r, status);
    }
}

/* Resets the stream with INTERNAL_ERROR, because after CANCEL, Go would repeat a write. The unsent
 * messages are freed when the stream is closed. */
void rpc_reset(struct rpc *r)
{
    (void)set_final_status(r, (struct etcd_status){CODE_UNAVAILABLE, NULL});
    (void)nghttp2_submit_rst_stream(r->session->nghttp2, NGHTTP2_FLAG_NONE, r->stream_id,
                                    NGHTTP2_INTERNAL_ERROR);
    session_schedule_write(r->session);
}

/* ---- The sink ---- */

/* Sends the answer or the error of a finished call. A long-lived call that hits a limit gets
 * UNAVAILABLE, because after a refusal the client would give up, although another member may have
 * room. */
static void on_call_ended(void *rpc, const void *answer, const struct call_error *error)
{
    struct rpc *r = rpc;
    const struct call *call = r->call;

    r->call = NULL;
    if (answer) {
        send_message(r, answer);
    }
    if (error) {
        exchange_count_error(r->session->grpc->config.stats, error);
    }
    if (!error) {
        finish_with_status(r, (struct etcd_status){0}, false);
    } else if (error->code == -RD_ETOO_MANY && error->why &&
               call->method->flags & (METHOD_HELD | METHOD_CLIENT_STAYS)) {
        finish_unavailable(r, error->why, false);
    } else {
        finish_with_status(r, etcd_status_for_client(r->method, call, error),
                           call->kind == CALL_WRITE);
    }
    rpc_free_if_ended(r);
}

/* Ends an rpc whose call was aborted. Only clients that have asked for "no leader" get that error,
 * because clients give up their watches when they see it. */
static void on_call_aborted(void *rpc, const struct call_error *why)
{
    struct rpc *r = rpc;
    bool writes = r->call->kind == CALL_WRITE && !r->call->holds_stream_slot;

    r->call = NULL;
    if (why && r->requires_leader && (why->code == -RD_ENO_QUORUM || why->code == -RD_ENO_LEADER)) {
        const struct call_error no_leader = etcd_failure_to_error(ETCD_NO_LEADER);

        finish_with_status(r, etcd_error_to_status(&no_leader), writes);
    } else if (why) {
        finish_unavailable(r, why->why, writes);
    }
    rpc_free_if_ended(r);
}

static void ignore_long_lived_notice(void *rpc)
{
    (void)rpc; /* a client that leaves is always noticed */
}

/* Returns true if the rpc may queue another message. While memory is short, only calls that are not
 * held may, one message at a time: the answers to keepalives are small, and must not wait for the
 * slow watches of others. */
static bool can_queue_more_output(void *rpc)
{
    const struct rpc *r = rpc;

    if (grpc_exceeds_memory(r->session->grpc, FLOW_OUT)) {
        return !r->call->holds_stream_slot && r->charged_bytes[FLOW_OUT] == 0;
    }
    return r->charged_bytes[FLOW_OUT] < RPC_UNREAD_MAX;
}

static bool answer_fits_in_memory(void *rpc, size_t size)
{
    const struct rpc *r = rpc;

    if (size > INT32_MAX) {
        return r->call->kind != CALL_WRITE; /* send_message() reports the reason to a reader */
    }
    return size <= RPC_SMALL_MAX || session_has_memory(r->session, FLOW_OUT, size);
}

const struct call_transport rpc_sink = {send_message,          on_call_ended,
                                        on_call_aborted,       ignore_long_lived_notice,
                                        can_queue_more_output, answer_fits_in_memory};
