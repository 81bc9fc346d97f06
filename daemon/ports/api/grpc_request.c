/* What an rpc receives: its headers, and the bytes of its requests. */
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "core/call/calls.h"
#include "ports/api/exchange.h"
#include "ports/api/grpc_codec.h"
#include "ports/api/grpc_internal.h"

enum { REQUEST_MEMORY = 2 << 10 }; /* the least memory that a pool occupies */

#define IS(vec, text) ((vec).len == sizeof(text) - 1 && memcmp((vec).base, text, (vec).len) == 0)

static void refuse_rpc(struct rpc *r, enum etcd_failure failure, const char *why)
{
    struct call_error error = etcd_failure_to_error(failure);

    error.why = why ? why : error.why;
    rpc_refuse(r, &error);
}

/* ---- Within nghttp2's callbacks ---- */

enum { RPC_GRACE_MS = 100 };

/* Parses a grpc-timeout header (up to 8 digits and a unit) into ms, and returns 0 if it is invalid.
 * The result is a little longer than the client's own timer, because Go repeats even a write if the
 * server reports the deadline first. */
static mono_ms parse_grpc_timeout(nghttp2_vec text)
{
    static const char units[] = "HMSmun";
    static const uint64_t per_ms[][2] = {{3600000, 1}, {60000, 1}, {1000, 1},
                                         {1, 1},       {1, 1000},  {1, 1000000}};
    const size_t digits = strspn((const char *)text.base, "0123456789");
    const char *unit = strchr(units, text.base[digits]);

    if (digits == 0 || digits > 8 || digits + 1 != text.len || !unit || !*unit) {
        return 0;
    }
    const uint64_t *scale = per_ms[unit - units];
    const uint64_t ms = strtoull((const char *)text.base, NULL, 10) * scale[0] / scale[1];
    return ms + ms / 100 + RPC_GRACE_MS;
}

void rpc_on_header(struct rpc *r, nghttp2_rcbuf *name, nghttp2_rcbuf *value)
{
    const nghttp2_vec n = nghttp2_rcbuf_get_buf(name), v = nghttp2_rcbuf_get_buf(value);

    if (IS(n, ":path")) {
        r->method = etcd_find_grpc_method((const char *)v.base, v.len);
    } else if (IS(n, ":method")) {
        r->is_post = IS(v, "POST");
    } else if (IS(n, "content-type")) {
        r->has_grpc_content_type = IS(v, "application/grpc") || IS(v, "application/grpc+proto");
    } else if (IS(n, "grpc-timeout")) {
        r->deadline =
            parse_grpc_timeout(v) ? r->session->grpc->calls->now + parse_grpc_timeout(v) : 0;
    } else if (IS(n, "hasleader")) {
        r->requires_leader = IS(v, "true");
    } else if (IS(n, "token") || (IS(n, "authorization") && !r->auth_token)) {
        rpc_refund_memory(r, FLOW_IN, r->auth_token ? nghttp2_rcbuf_get_buf(r->auth_token).len : 0);
        nghttp2_rcbuf_decref(r->auth_token);
        nghttp2_rcbuf_incref(value);
        r->auth_token = value;
        rpc_charge_memory(r, FLOW_IN, v.len);
    }
}

void rpc_on_data(struct rpc *r, const uint8_t *data, size_t size)
{
    bool fits = r->in.size + size <= RPC_SMALL_MAX || session_has_memory(r->session, FLOW_IN, size);

    if (!fits && r->call) { /* after a refusal, the client would give up all its watches */
        rpc_abort_unavailable(r, "too many requests are open: try again");
    } else if (!fits) {
        refuse_rpc(r, ETCD_TOO_MANY, NULL);
    } else if (!r->has_final_status && size > 0) {
        fifo_put(&r->session->grpc->heap, &r->in, data, size);
        rpc_charge_memory(r, FLOW_IN, size);
        r->withheld_window_bytes += size;
        rpc_set_ready(r, true);
    }
}

/* ---- Requests ---- */

static bool is_client_streaming(const struct rpc *r)
{
    return r->method->handler.flags & METHOD_MANY;
}

/* Returns the size of the first request in the input, including its prefix. Returns only the size
 * of the prefix while that is incomplete. */
static size_t first_request_size(const struct rpc *r)
{
    uint32_t size = 0;

    if (r->in.size >= GRPC_PREFIX) {
        memcpy(&size, r->in.data + 1, sizeof size);
    }
    return (size_t)GRPC_PREFIX + be32toh(size);
}

bool rpc_awaits_request_bytes(const struct rpc *r)
{
    return !r->has_final_status && !r->has_input_to_handle &&
           (!r->call || (r->in.size > 0 && r->in.size < first_request_size(r)));
}

static void refuse_if_malformed(struct rpc *r)
{
    size_t needed = first_request_size(r);
    size_t size_max = r->method->flags & ETCD_PUBLIC ? HTTP_SMALL_MAX : GRPC_MESSAGE_MAX;
    bool is_cut =
        r->is_half_closed && r->in.size < needed && (r->in.size > 0 || !is_client_streaming(r));

    if (r->in.size > 0 && r->in.data[0] != 0) {
        refuse_rpc(r, ETCD_LEFT_OUT, "raftd: the request is compressed; switch compression off");
    } else if (needed > GRPC_PREFIX + size_max) {
        refuse_rpc(r, ETCD_TOO_LARGE, NULL);
    } else if (is_cut) {
        refuse_rpc(r, ETCD_MALFORMED, "raftd: the stream ends before its request is complete");
    } else if (r->in.size > needed && !is_client_streaming(r)) {
        refuse_rpc(r, ETCD_MALFORMED, "raftd: this call takes only one request");
    }
}

struct
    request_memory_charge { /* lies in a request's pool, to refund its memory when that is freed */
    struct rpc *rpc;
    size_t charged_bytes;
};

static void on_request_freed(void *receipt)
{
    const struct request_memory_charge *of = receipt;
    struct rpc *r = of->rpc;

    r->live_request_count--;
    rpc_refund_memory(r, FLOW_IN, of->charged_bytes);
    if (r->in.size > 0) {
        rpc_set_ready(r, true);
    }
    rpc_free_if_ended(r);
}

/* Decodes the first request in the input, which must be complete, into a new `pool`. Returns NULL
 * after refusing the rpc. */
static void *decode_first_request(struct rpc *r, struct pool *pool)
{
    size_t size = first_request_size(r);
    struct call_error error;

    *pool = (struct pool){.chunk_cache = &r->session->grpc->calls->pool_chunk_cache};
    void *request = grpc_decode(r->in.data + GRPC_PREFIX, size - GRPC_PREFIX,
                                r->method->request_type, pool, &error);
    if (!request) {
        pool_done(pool);
        rpc_refuse(r, &error);
        return NULL;
    }
    struct request_memory_charge *receipt = pool_alloc(pool, sizeof *receipt);
    *receipt = (struct request_memory_charge){r, REQUEST_MEMORY + pool->allocated_bytes};
    pool_defer(pool, on_request_freed, receipt);
    r->live_request_count++;
    rpc_drop_input(r, size);
    rpc_charge_memory(r, FLOW_IN, receipt->charged_bytes);
    return request;
}

static void reopen_flow_window(struct rpc *r)
{
    if (r->withheld_window_bytes > 0 && !r->is_half_closed) {
        (void)nghttp2_session_consume_stream(r->session->nghttp2, r->stream_id,
                                             r->withheld_window_bytes);
        session_schedule_write(r->session);
    }
    r->withheld_window_bytes = 0;
}

/* Passes the complete requests in the input to the running call. If a limit holds one back, the
 * stream's window stays closed until on_request_freed() makes the rpc ready again. */
static void pass_requests_to_call(struct rpc *r)
{
    struct pool pool;

    while (!r->has_final_status && r->in.size >= first_request_size(r)) {
        if (r->live_request_count >= RPC_INPUTS_MAX ||
            (r->live_request_count > 0 &&
             !session_has_memory(r->session, FLOW_IN, REQUEST_MEMORY))) {
            return;
        }
        void *request = decode_first_request(r, &pool);
        if (request) {
            call_add_request(r->call, request, pool);
            refuse_if_malformed(r);
        }
    }
    if (!r->has_final_status) {
        reopen_flow_window(r);
        if (r->is_half_closed) {
            call_half_close(r->call);
        }
    }
}

/* ---- The call ---- */

static void refuse_if_unsupported(struct rpc *r)
{
    if (!r->has_grpc_content_type) {
        rpc_refuse_with_http_status(r, "415",
                                    "raftd: HTTP/2 is only for gRPC; send JSON over HTTP/1.1");
    } else if (!r->is_post) {
        rpc_refuse_with_http_status(r, "405", "raftd: a call of gRPC needs the method POST");
    } else if (!r->method) {
        refuse_rpc(r, ETCD_LEFT_OUT, "raftd does not have this call; raftd-api(7) lists its calls");
    } else if (!r->method->handler.run) {
        refuse_rpc(r, ETCD_LEFT_OUT, r->method->help);
    }
}

/* Authenticates the rpc's client and returns its user. Returns NULL if no user is needed, or after
 * refusing the rpc. */
static const struct user *authenticate_client(struct rpc *r)
{
    const struct users *users = *r->session->grpc->config.users;
    const struct user *user = NULL;

    if (r->method->flags & ETCD_PUBLIC) {
        return NULL;
    }
    if (http_client_is_denied(r->session->conn)) {
        refuse_rpc(r, ETCD_NOT_ALLOWED, NULL);
    }
    if (!users || r->has_final_status) {
        return NULL;
    }
    const char *token =
        r->auth_token ? (const char *)nghttp2_rcbuf_get_buf(r->auth_token).base : NULL;
    const struct uuid cluster = calls_cluster(r->session->grpc->calls);
    enum etcd_failure failure = users_authenticate(users, token, &cluster, &user);
    if (failure == ETCD_WRONG_SECRET || failure == ETCD_BAD_TOKEN) {
        http_log_wrong_secret(r->session->conn, users_name_in_credentials(users, token));
    }
    if (failure) {
        refuse_rpc(r, failure, NULL);
    }
    return user;
}

static void new_call(struct rpc *r, const struct user *user)
{
    const struct grpc_config *config = &r->session->grpc->config;

    r->call = call_new(config->frontend, &r->method->handler, &rpc_sink, r);
    r->call->user = user;
    r->call->is_duplex = true;
    r->call->requires_leader = r->requires_leader;
    exchange_attach_connection(r->call, r->session->conn, config->owners);
    if (r->method->handler.flags & (METHOD_STREAM | METHOD_HELD)) {
        rpc_set_long_lived(r);
    }
}

static void start_call_when_ready(struct rpc *r, const struct user *user)
{
    struct pool pool;

    if (is_client_streaming(r)) {
        new_call(r, user);
        r->client_wait_since[FLOW_IN] = 0;
        rpc_set_ready(r, true);
        calls_start_call(r->call);
    } else if (!r->is_half_closed) {
        reopen_flow_window(r);
    } else {
        void *request = decode_first_request(r, &pool);

        if (request) {
            new_call(r, user);
            call_add_request(r->call, request, pool);
            calls_start_call(r->call);
        }
    }
}

/* Refuses the rpc, starts its call, or passes its requests on. A client without credentials is
 * refused before it has sent its request. */
void rpc_process_input(struct rpc *r)
{
    const struct user *user = NULL;

    if (!r->session->conn) {
        rpc_on_stream_closed(r);
        return;
    }
    session_set_timeout_check(r->session, true);
    if (!r->call) {
        refuse_if_unsupported(r);
        user = r->has_final_status ? NULL : authenticate_client(r);
    }
    if (!r->has_final_status) {
        refuse_if_malformed(r);
    }
    if (!r->has_final_status && r->call) {
        pass_requests_to_call(r);
    } else if (!r->has_final_status) {
        start_call_when_ready(r, user);
    }
}
