#include "ports/api/exchange.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/jw.h"
#include "base/minmax.h"
#include "core/call/calls.h"
#include "ports/api/json.h"

#define JSON_RESULT_BEGIN "{\"result\":" /* around a message of a stream */
#define JSON_RESULT_END "}\n"

enum { BODY_KEPT_MAX = 256 << 10 };

/* The values of a message count as its memory up to this size, because the message may have the
 * last reference to them. Without the cap, one large answer would exceed the server's memory
 * limit. */
enum { VALUES_COUNTED = 1 << 20 };

struct backlog_item {
    STAILQ_ENTRY(backlog_item) link;
    struct pool pool; /* also holds this item */
    struct transcoder json_encoder;
    size_t json_size, memory_bytes;
    bool is_stream, has_begun;
};

struct exchange *exchange_new(struct exchange_shared *shared, struct http_request *request)
{
    struct exchange *x = mem_cache_take(&shared->exchange_memory_cache, sizeof *x);

    *x = (struct exchange){
        .shared = shared, .request = request, .status = 200, .reply_body = &shared->reply_body};
    STAILQ_INIT(&x->backlog);
    return x;
}

static void clear_body(struct exchange *x)
{
    x->reply_body->size = 0;
    if (x->reply_body->capacity > BODY_KEPT_MAX) {
        buf_done(x->reply_body);
    }
}

static bool has_backlog(const struct exchange *x)
{
    return !STAILQ_EMPTY(&x->backlog);
}

static void drop_first_backlog_item(struct exchange *x)
{
    struct backlog_item *item = STAILQ_FIRST(&x->backlog);

    STAILQ_REMOVE_HEAD(&x->backlog, link);
    x->backlog_memory -= item->memory_bytes;
    pool_done(&item->pool);
}

static void exchange_free(struct exchange *x)
{
    if (has_backlog(x)) {
        TAILQ_REMOVE(&x->shared->with_backlog, x, link);
        buf_done(&x->final_bytes);
    }
    while (has_backlog(x)) {
        drop_first_backlog_item(x);
    }
    clear_body(x);
    mem_cache_return_block(&x->shared->exchange_memory_cache, x);
}

/* Gives a new call the facts about its connection. An overflow connection that renews or revokes a
 * lease is admitted in any case, because it is not a new client but has lost its member. */
void exchange_attach_connection(struct call *call, struct http_conn *c, struct owners *owners)
{
    if (!c) {
        return;
    }
    call->connection_id = (uint32_t)http_socket(c);
    call->is_over_connection_limit =
        !http_try_promote_overflow(c, method_lane(call->method) == LANE_URGENT);
    if (owners_has_listed_cgroups(owners)) {
        owners_bind_to_listed_cgroup(
            owners, call, http_conn_user_data(c, sizeof(struct client_origin)), http_socket(c));
    }
}

void exchange_start(struct exchange *x, const struct user *user)
{
    http_free_request_body(x->request);
    x->call->user = user;
    exchange_attach_connection(x->call, http_conn_of(x->request), x->shared->lease_owners);
    calls_start_call(x->call);
}

static void begin_stream(struct exchange *x, const char *type)
{
    if (!x->is_streaming) {
        x->is_streaming = true;
        http_stream_begin(x->request, type);
    }
}

void exchange_send_stream_part(struct exchange *x, const char *type)
{
    begin_stream(x, type);
    http_stream_put(x->request, x->reply_body);
    clear_body(x);
}

void exchange_reply(struct exchange *x)
{
    if (has_backlog(x) && !http_client_is_gone(x->request)) {
        x->has_call_ended = true;
        x->call = NULL;
        buf_put(&x->final_bytes, x->reply_body->data, x->reply_body->size);
        clear_body(x);
        return;
    }
    if (x->is_streaming) {
        http_stream_put(x->request, x->reply_body);
        http_stream_end(x->request);
    } else {
        const char *usual = x->sends_raw_value ? "application/octet-stream" : HTTP_TYPE_JSON;

        http_reply(x->request, x->status, x->content_type ? x->content_type : usual, x->reply_body);
    }
    exchange_free(x);
}

/* Closes the connection without ending the answer, and frees the exchange. A stream of etcd is not
 * ended properly, because LavinMQ would then not ask another member. */
void exchange_abort(void *exchange, const struct call_error *why)
{
    struct exchange *x = exchange;

    (void)why;
    http_abort_request(x->request);
    exchange_free(x);
}

void exchange_set_long_lived(void *exchange)
{
    struct exchange *x = exchange;

    x->is_long_lived = true;
    http_cancel_at_eof(x->request);
}

/* Returns true if another message may be sent to the client now. A lock candidate or watcher that
 * has closed its side counts as gone, as it does while it waits. Otherwise raftd would encode a
 * value of up to 1 MiB for each client that has left. */
bool exchange_can_send_more(void *exchange)
{
    const struct exchange *x = exchange;

    if ((x->is_long_lived || (x->call && x->call->candidate)) &&
        http_client_input_ended(x->request)) {
        return false;
    }
    return !has_backlog(x) && http_unsent_bytes(x->request) < HTTP_UNREAD_MAX &&
           !http_server_output_is_full(x->shared->server);
}

bool exchange_can_send_size(void *exchange, size_t size)
{
    return size <= HTTP_SMALL_MAX || exchange_can_send_more(exchange);
}

/* ---- Large messages ---- */

static const ProtobufCMessage *copy_message(struct pool *pool, const ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    void *copy = pool_dup(pool, message, type->sizeof_message);

    for (const ProtobufCFieldDescriptor *f = type->fields; f < type->fields + type->n_fields; f++) {
        if (f->type == PROTOBUF_C_TYPE_BYTES && f->label != PROTOBUF_C_LABEL_REPEATED) {
            ProtobufCBinaryData *bytes = (void *)((char *)copy + f->offset);

            bytes->data = pool_dup(pool, bytes->data, bytes->len);
        }
    }
    return copy;
}

/* Queues a large message, to be encoded as fast as the client reads. Takes ownership of the pool
 * `parts`, which holds all of the message but its outermost struct. */
static void add_to_backlog(struct exchange *x, const ProtobufCMessage *message, bool is_stream,
                           struct pool *parts)
{
    struct backlog_item *item = pool_alloc(parts, sizeof *item);
    size_t size = transcode_json_size(message);

    *item = (struct backlog_item){
        .pool = pool_move_out(parts),
        .json_size = size + (is_stream ? strlen(JSON_RESULT_BEGIN JSON_RESULT_END) : 0),
        .is_stream = is_stream};
    item->pool.chunk_cache = NULL; /* the pool may outlive the engine */
    transcoder_begin(&item->json_encoder, copy_message(&item->pool, message));
    item->memory_bytes = item->pool.allocated_bytes + min_u64(size, VALUES_COUNTED);
    STAILQ_INSERT_TAIL(&x->backlog, item, link);
    x->backlog_memory += item->memory_bytes;
    http_set_backlog_bytes(x->request, x->backlog_memory);
    if (!is_stream) {
        http_reply_begin(x->request, HTTP_TYPE_JSON, size);
    }
}

/* Appends a small message to the body as JSON, and returns true. A large one goes to the backlog
 * instead; the body is then empty, and the result is false. */
static bool encode_json_or_queue(struct exchange *x, const ProtobufCMessage *message,
                                 bool is_stream)
{
    struct transcoder json;

    if (!has_backlog(x)) {
        transcoder_begin(&json, message);
        if (transcoder_write(&json, x->reply_body, HTTP_UNREAD_MAX)) {
            return true;
        }
        TAILQ_INSERT_TAIL(&x->shared->with_backlog, x, link);
    }
    clear_body(x);
    x->is_streaming = true;
    add_to_backlog(x, message, is_stream, &x->shared->calls->scratch);
    return false;
}

static bool can_send_backlog(const struct exchange *x)
{
    return !http_client_is_gone(x->request) && http_unsent_bytes(x->request) < HTTP_UNREAD_MAX;
}

static void send_more_backlog(struct exchange *x)
{
    TAILQ_REMOVE(&x->shared->with_backlog, x, link);
    while (has_backlog(x) && can_send_backlog(x)) {
        struct backlog_item *item = STAILQ_FIRST(&x->backlog);

        if (item->is_stream && !item->has_begun) {
            item->has_begun = true;
            http_stream_begin_chunk(x->request, item->json_size);
            buf_put_str(x->reply_body, JSON_RESULT_BEGIN);
        }
        if (transcoder_write(&item->json_encoder, x->reply_body, HTTP_UNREAD_MAX)) {
            buf_put_str(x->reply_body, item->is_stream ? JSON_RESULT_END : "");
            drop_first_backlog_item(x);
        }
        http_stream_put(x->request, x->reply_body);
        x->reply_body->size = 0;
    }
    http_set_backlog_bytes(x->request, x->backlog_memory);
    if (has_backlog(x)) {
        TAILQ_INSERT_TAIL(&x->shared->with_backlog, x, link);
    } else if (x->has_call_ended) {
        buf_put(x->reply_body, x->final_bytes.data, x->final_bytes.size);
        buf_done(&x->final_bytes);
        exchange_reply(x);
    }
}

/* Sends more of the backlogs, up to one turn's share. An exchange that has sent moves to the end of
 * the list, and is skipped there because its connection is full. */
void exchanges_send_backlogs(struct exchange_shared *shared)
{
    struct turn_budget share = {0};

    for (struct exchange *x = TAILQ_FIRST(&shared->with_backlog), *next; x; x = next) {
        next = TAILQ_NEXT(x, link);
        if (can_send_backlog(x) && turn_budget_take_step(shared->calls, &share)) {
            send_more_backlog(x);
        }
    }
}

bool exchanges_have_work(const struct exchange_shared *shared)
{
    const struct exchange *x = TAILQ_FIRST(&shared->with_backlog);

    while (x && !can_send_backlog(x)) {
        x = TAILQ_NEXT(x, link);
    }
    return x != NULL;
}

/* ---- Errors ---- */

void exchange_count_error(struct api_stats *stats, const struct call_error *error)
{
    int status = v1_error_status(error->code);

    stats->denied_requests += status == 401 || status == 403;
    stats->http.refused += status == 413 || status == 429;
    stats->unavailable_errors += status == 503;
}

static int http_status_of_grpc_code(enum grpc_code code)
{
    static const int statuses[] = {
        [CODE_UNKNOWN] = 500,         [CODE_INVALID] = 400,       [CODE_NOT_FOUND] = 404,
        [CODE_DENIED] = 403,          [CODE_EXHAUSTED] = 429,     [CODE_PRECONDITION] = 412,
        [CODE_OUT_OF_RANGE] = 400,    [CODE_UNIMPLEMENTED] = 501, [CODE_UNAVAILABLE] = 503,
        [CODE_UNAUTHENTICATED] = 401,
    };

    return statuses[code];
}

/* ---- etcd v3 ---- */

int exchange_put_error(struct etcd_status error, struct buf *out)
{
    struct jw json = jw_begin(out);

    jw_object(&json, NULL);
    jw_str(&json, "error", error.text);
    jw_str(&json, "message", error.text);
    jw_u64(&json, "code", error.code);
    jw_object_end(&json);
    return http_status_of_grpc_code(error.code);
}

static int put_stream_error(struct etcd_status error, struct buf *out)
{
    struct jw json = jw_begin(out);
    int status = http_status_of_grpc_code(error.code);

    jw_object(&json, NULL);
    jw_object(&json, "error");
    jw_u64(&json, "grpc_code", error.code);
    jw_i64(&json, "http_code", status);
    jw_str(&json, "message", error.text);
    jw_str(&json, "http_status", http_reason(status));
    jw_object_end(&json);
    jw_object_end(&json);
    buf_put_u8(out, '\n');
    return status;
}

static bool is_streaming_method(const struct exchange *x)
{
    return x->etcd_method && x->etcd_method->handler.flags & METHOD_STREAM;
}

static void v3_send_stream_message(void *exchange, const void *message)
{
    struct exchange *x = exchange;

    begin_stream(x, HTTP_TYPE_JSON);
    buf_put_str(x->reply_body, JSON_RESULT_BEGIN);
    if (encode_json_or_queue(x, message, true)) {
        buf_put_str(x->reply_body, JSON_RESULT_END);
        exchange_send_stream_part(x, HTTP_TYPE_JSON);
    }
}

bool exchange_is_patroni(const struct exchange *x)
{
    static const char name[] = "Patroni/";
    const char *agent = http_header(x->request, "User-Agent");

    return agent && strncmp(agent, name, strlen(name)) == 0;
}

/* Returns true if the connection should be broken off after this error, because Patroni, and
 * perhaps other clients, try another member only if the connection fails. This applies on a removed
 * node, and to a 503 for Patroni. LavinMQ, in contrast, has to get "no leader" intact. */
static bool should_break_connection(const struct exchange *x, const struct call_error *error)
{
    return !x->is_streaming &&
           (error->code == -RD_EREMOVED || (x->status == 503 && exchange_is_patroni(x)));
}

static void v3_send_final_reply(void *exchange, const void *answer, const struct call_error *error)
{
    struct exchange *x = exchange;

    if (error) {
        exchange_count_error(x->shared->stats, error);
        x->status = is_streaming_method(x)
                        ? put_stream_error(etcd_status_for_client(x->etcd_method, x->call, error),
                                           x->reply_body)
                        : exchange_put_error(etcd_status_for_client(x->etcd_method, x->call, error),
                                             x->reply_body);
    } else if (answer) {
        (void)encode_json_or_queue(x, answer, false);
    }
    if (error && should_break_connection(x, error)) {
        http_reply_truncated(x->request, x->status, HTTP_TYPE_JSON, x->reply_body);
        exchange_free(x);
    } else {
        exchange_reply(x);
    }
}

const struct call_transport exchange_v3 = {v3_send_stream_message, v3_send_final_reply,
                                           exchange_abort,         exchange_set_long_lived,
                                           exchange_can_send_more, exchange_can_send_size};

/* ---- etcd v2 ---- */

enum { V2_NO_KEY = 100, V2_UNAUTHORIZED = 110, V2_INVALID = 209, V2_UNAVAILABLE = 300 };

static void put_v2_range(struct exchange *x, const Etcd__RangeResponse *range)
{
    const Etcd__RangeRequest *request = call_request(x->call);
    struct jw json = jw_begin(x->reply_body);
    char index[24];

    (void)snprintf(index, sizeof index, "%" PRId64, range->header->revision);
    http_put_header(x->request, "X-Etcd-Index", index);
    jw_object(&json, NULL);
    if (range->n_kvs > 0) {
        const Etcd__KeyValue *kv = range->kvs[0];

        jw_str(&json, "action", "get");
        jw_object(&json, "node");
        jw_strn(&json, "key", kv->key.data, kv->key.len);
        jw_strn(&json, "value", kv->value.data, kv->value.len);
        jw_i64(&json, "modifiedIndex", kv->mod_revision);
        jw_i64(&json, "createdIndex", kv->create_revision);
        jw_object_end(&json);
    } else {
        x->status = 404;
        jw_u64(&json, "errorCode", V2_NO_KEY);
        jw_str(&json, "message", "Key not found");
        jw_strn(&json, "cause", request->key.data, request->key.len);
        jw_i64(&json, "index", range->header->revision);
    }
    jw_object_end(&json);
}

static void put_v2_error(struct exchange *x, struct etcd_status error)
{
    static const unsigned codes[] = {[CODE_DENIED] = V2_UNAUTHORIZED,
                                     [CODE_UNAVAILABLE] = V2_UNAVAILABLE,
                                     [CODE_UNAUTHENTICATED] = V2_UNAUTHORIZED};
    struct jw json = jw_begin(x->reply_body);

    x->status = http_status_of_grpc_code(error.code);
    jw_object(&json, NULL);
    jw_u64(&json, "errorCode", codes[error.code] ? codes[error.code] : V2_INVALID);
    jw_str(&json, "message", error.text);
    jw_object_end(&json);
}

static void v2_send_final_reply(void *exchange, const void *answer, const struct call_error *error)
{
    struct exchange *x = exchange;

    if (error) {
        exchange_count_error(x->shared->stats, error);
        put_v2_error(x, etcd_status_for_client(x->etcd_method, x->call, error));
    } else {
        put_v2_range(x, answer);
    }
    buf_put_u8(x->reply_body, '\n');
    exchange_reply(x);
}

const struct call_transport exchange_v2 = {NULL,
                                           v2_send_final_reply,
                                           exchange_abort,
                                           exchange_set_long_lived,
                                           exchange_can_send_more,
                                           exchange_can_send_size};
