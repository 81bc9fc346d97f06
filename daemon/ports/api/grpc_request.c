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

static void refuse(struct rpc *r, enum etcd_failure failure, const char *why)
{
    struct call_error error = etcd_error(failure);

    error.why = why ? why : error.why;
    rpc_refuse(r, &error);
}

/* ---- Within nghttp2's callbacks ---- */

enum { RPC_GRACE_MS = 100 };

/* Parses a grpc-timeout header (up to 8 digits and a unit) into ms, and returns 0 if it is invalid.
 * The result is a little longer than the client's own timer, because Go repeats even a write if the
 * server reports the deadline first. */
static mono_ms timeout_of(nghttp2_vec text)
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

void rpc_header(struct rpc *r, nghttp2_rcbuf *name, nghttp2_rcbuf *value)
{
    const nghttp2_vec n = nghttp2_rcbuf_get_buf(name), v = nghttp2_rcbuf_get_buf(value);

    if (IS(n, ":path")) {
        r->method = etcd_find_rpc((const char *)v.base, v.len);
    } else if (IS(n, ":method")) {
        r->is_post = IS(v, "POST");
    } else if (IS(n, "content-type")) {
        r->is_grpc = IS(v, "application/grpc") || IS(v, "application/grpc+proto");
    } else if (IS(n, "grpc-timeout")) {
        r->deadline = timeout_of(v) ? r->session->grpc->calls->now + timeout_of(v) : 0;
    } else if (IS(n, "hasleader")) {
        r->wants_leader = IS(v, "true");
    } else if (IS(n, "token") || (IS(n, "authorization") && !r->token)) {
        rpc_refund(r, FLOW_IN, r->token ? nghttp2_rcbuf_get_buf(r->token).len : 0);
        nghttp2_rcbuf_decref(r->token);
        nghttp2_rcbuf_incref(value);
        r->token = value;
        rpc_charge(r, FLOW_IN, v.len);
    }
}

void rpc_data(struct rpc *r, const uint8_t *data, size_t size)
{
    bool fits = r->in.size + size <= RPC_SMALL_MAX || session_has_memory(r->session, FLOW_IN, size);

    if (!fits && r->call) { /* after a refusal, the client would give up all its watches */
        rpc_cut(r, "too many requests are open: try again");
    } else if (!fits) {
        refuse(r, ETCD_TOO_MANY, NULL);
    } else if (!r->has_status && size > 0) {
        fifo_put(&r->session->grpc->heap, &r->in, data, size);
        rpc_charge(r, FLOW_IN, size);
        r->withheld += size;
        rpc_set_ready(r, true);
    }
}

/* ---- Requests ---- */

static bool takes_many(const struct rpc *r)
{
    return r->method->method.flags & METHOD_MANY;
}

/* Returns the size of the first request in the input, including its prefix. Returns only the size
 * of the prefix while that is incomplete. */
static size_t size_needed(const struct rpc *r)
{
    uint32_t size = 0;

    if (r->in.size >= GRPC_PREFIX) {
        memcpy(&size, r->in.data + 1, sizeof size);
    }
    return (size_t)GRPC_PREFIX + be32toh(size);
}

bool rpc_lacks_bytes(const struct rpc *r)
{
    return !r->has_status && !r->is_ready &&
           (!r->call || (r->in.size > 0 && r->in.size < size_needed(r)));
}

static void refuse_if_malformed(struct rpc *r)
{
    size_t needed = size_needed(r);
    size_t size_max = r->method->flags & ETCD_PUBLIC ? HTTP_SMALL_MAX : GRPC_MESSAGE_MAX;
    bool is_cut = r->is_half_closed && r->in.size < needed && (r->in.size > 0 || !takes_many(r));

    if (r->in.size > 0 && r->in.data[0] != 0) {
        refuse(r, ETCD_LEFT_OUT, "raftd: the request is compressed; switch compression off");
    } else if (needed > GRPC_PREFIX + size_max) {
        refuse(r, ETCD_TOO_LARGE, NULL);
    } else if (is_cut) {
        refuse(r, ETCD_MALFORMED, "raftd: the stream ends before its request is complete");
    } else if (r->in.size > needed && !takes_many(r)) {
        refuse(r, ETCD_MALFORMED, "raftd: this call takes only one request");
    }
}

struct request_charge { /* lies in a request's pool, to refund its memory when that is freed */
    struct rpc *rpc;
    size_t memory;
};

static void request_freed(void *receipt)
{
    const struct request_charge *of = receipt;
    struct rpc *r = of->rpc;

    r->requests--;
    rpc_refund(r, FLOW_IN, of->memory);
    if (r->in.size > 0) {
        rpc_set_ready(r, true);
    }
    rpc_release(r);
}

/* Decodes the first request in the input, which must be complete, into a new `pool`. Returns NULL
 * after refusing the rpc. */
static void *take_request(struct rpc *r, struct pool *pool)
{
    size_t size = size_needed(r);
    struct call_error error;

    *pool = (struct pool){.spare = &r->session->grpc->calls->chunks};
    void *request =
        grpc_decode(r->in.data + GRPC_PREFIX, size - GRPC_PREFIX, r->method->request, pool, &error);
    if (!request) {
        pool_done(pool);
        rpc_refuse(r, &error);
        return NULL;
    }
    struct request_charge *receipt = pool_alloc(pool, sizeof *receipt);
    *receipt = (struct request_charge){r, REQUEST_MEMORY + pool->size};
    pool_defer(pool, request_freed, receipt);
    r->requests++;
    rpc_drop_input(r, size);
    rpc_charge(r, FLOW_IN, receipt->memory);
    return request;
}

static void open_window(struct rpc *r)
{
    if (r->withheld > 0 && !r->is_half_closed) {
        (void)nghttp2_session_consume_stream(r->session->h2, r->id, r->withheld);
        session_wake(r->session);
    }
    r->withheld = 0;
}

/* Passes the complete requests in the input to the running call. If a limit holds one back, the
 * stream's window stays closed until request_freed() makes the rpc ready again. */
static void feed(struct rpc *r)
{
    struct pool pool;

    while (!r->has_status && r->in.size >= size_needed(r)) {
        if (r->requests >= RPC_INPUTS_MAX ||
            (r->requests > 0 && !session_has_memory(r->session, FLOW_IN, REQUEST_MEMORY))) {
            return;
        }
        void *request = take_request(r, &pool);
        if (request) {
            call_add_request(r->call, request, pool);
            refuse_if_malformed(r);
        }
    }
    if (!r->has_status) {
        open_window(r);
        if (r->is_half_closed) {
            call_half_close(r->call);
        }
    }
}

/* ---- The call ---- */

static void refuse_method(struct rpc *r)
{
    if (!r->is_grpc) {
        rpc_refuse_http(r, "415", "raftd: HTTP/2 is only for gRPC; send JSON over HTTP/1.1");
    } else if (!r->is_post) {
        rpc_refuse_http(r, "405", "raftd: a call of gRPC needs the method POST");
    } else if (!r->method) {
        refuse(r, ETCD_LEFT_OUT, "raftd does not have this call; raftd-api(7) lists its calls");
    } else if (!r->method->method.run) {
        refuse(r, ETCD_LEFT_OUT, r->method->help);
    }
}

/* Authenticates the rpc's client and returns its user. Returns NULL if no user is needed, or after
 * refusing the rpc. */
static const struct user *identify(struct rpc *r)
{
    const struct users *users = *r->session->grpc->config.users;
    const struct user *user = NULL;

    if (r->method->flags & ETCD_PUBLIC) {
        return NULL;
    }
    if (http_is_denied(r->session->conn)) {
        refuse(r, ETCD_NOT_ALLOWED, NULL);
    }
    if (!users || r->has_status) {
        return NULL;
    }
    const char *token = r->token ? (const char *)nghttp2_rcbuf_get_buf(r->token).base : NULL;
    const struct uuid cluster = calls_cluster(r->session->grpc->calls);
    enum etcd_failure failure = users_identify(users, token, &cluster, &user);
    if (failure == ETCD_WRONG_SECRET || failure == ETCD_BAD_TOKEN) {
        http_log_wrong_secret(r->session->conn, users_name_in(users, token));
    }
    if (failure) {
        refuse(r, failure, NULL);
    }
    return user;
}

static void new_call(struct rpc *r, const struct user *user)
{
    const struct grpc_config *config = &r->session->grpc->config;

    r->call = call_new(config->frontend, &r->method->method, &rpc_sink, r);
    r->call->user = user;
    r->call->is_duplex = true;
    r->call->wants_leader = r->wants_leader;
    exchange_attach_connection(r->call, r->session->conn, config->owners);
    if (r->method->method.flags & (METHOD_STREAM | METHOD_HELD)) {
        rpc_set_long_lived(r);
    }
}

static void start(struct rpc *r, const struct user *user)
{
    struct pool pool;

    if (takes_many(r)) {
        new_call(r, user);
        r->waits_since[FLOW_IN] = 0;
        rpc_set_ready(r, true);
        calls_start(r->call);
    } else if (!r->is_half_closed) {
        open_window(r);
    } else {
        void *request = take_request(r, &pool);

        if (request) {
            new_call(r, user);
            call_add_request(r->call, request, pool);
            calls_start(r->call);
        }
    }
}

/* Refuses the rpc, starts its call, or passes its requests on. A client without credentials is
 * refused before it has sent its request. */
void rpc_step(struct rpc *r)
{
    const struct user *user = NULL;

    if (!r->session->conn) {
        rpc_on_stream_closed(r);
        return;
    }
    session_set_timed(r->session, true);
    if (!r->call) {
        refuse_method(r);
        user = r->has_status ? NULL : identify(r);
    }
    if (!r->has_status) {
        refuse_if_malformed(r);
    }
    if (!r->has_status && r->call) {
        feed(r);
    } else if (!r->has_status) {
        start(r, user);
    }
}
