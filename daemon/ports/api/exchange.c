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
    struct transcoder json;
    size_t size, memory;
    bool is_stream, has_begun;
};

struct exchange *exchange_new(struct exchange_shared *shared, struct http_request *request)
{
    struct exchange *x = mem_cache_take(&shared->blocks, sizeof *x);

    *x = (struct exchange){
        .shared = shared, .request = request, .status = 200, .body = &shared->body};
    STAILQ_INIT(&x->backlog);
    return x;
}

static void clear_body(struct exchange *x)
{
    x->body->size = 0;
    if (x->body->capacity > BODY_KEPT_MAX) {
        buf_done(x->body);
    }
}

static bool has_backlog(const struct exchange *x)
{
    return !STAILQ_EMPTY(&x->backlog);
}

static void drop_first(struct exchange *x)
{
    struct backlog_item *item = STAILQ_FIRST(&x->backlog);

    STAILQ_REMOVE_HEAD(&x->backlog, link);
    x->backlog_memory -= item->memory;
    pool_done(&item->pool);
}

static void exchange_free(struct exchange *x)
{
    if (has_backlog(x)) {
        TAILQ_REMOVE(&x->shared->sending, x, link);
        buf_done(&x->last);
    }
    while (has_backlog(x)) {
        drop_first(x);
    }
    clear_body(x);
    mem_cache_give(&x->shared->blocks, x);
}

/* Gives a new call the facts about its connection. An overflow connection that renews or revokes a
 * lease is admitted in any case, because it is not a new client but has lost its member. */
void exchange_attach_connection(struct call *call, struct http_conn *c, struct owners *owners)
{
    if (!c) {
        return;
    }
    call->connection = (uint32_t)http_socket(c);
    call->is_overflow = !http_try_admit(c, method_lane(call->method) == LANE_URGENT);
    if (owners_has_list(owners)) {
        owners_check_listed(owners, call, http_connection_memory(c, sizeof(struct client_origin)),
                            http_socket(c));
    }
}

void exchange_start(struct exchange *x, const struct user *user)
{
    http_forget_body(x->request);
    x->call->user = user;
    exchange_attach_connection(x->call, http_conn_of(x->request), x->shared->owners);
    calls_start(x->call);
}

static void begin_stream(struct exchange *x, const char *type)
{
    if (!x->is_streaming) {
        x->is_streaming = true;
        http_stream_begin(x->request, type);
    }
}

void exchange_put(struct exchange *x, const char *type)
{
    begin_stream(x, type);
    http_stream_put(x->request, x->body);
    clear_body(x);
}

void exchange_reply(struct exchange *x)
{
    if (has_backlog(x) && !http_is_gone(x->request)) {
        x->has_ended = true;
        x->call = NULL;
        buf_put(&x->last, x->body->data, x->body->size);
        clear_body(x);
        return;
    }
    if (x->is_streaming) {
        http_stream_put(x->request, x->body);
        http_stream_end(x->request);
    } else {
        const char *usual = x->is_raw ? "application/octet-stream" : HTTP_TYPE_JSON;

        http_reply(x->request, x->status, x->type ? x->type : usual, x->body);
    }
    exchange_free(x);
}

/* Closes the connection without ending the answer, and frees the exchange. A stream of etcd is not
 * ended properly, because LavinMQ would then not ask another member. */
void exchange_cut(void *exchange, const struct call_error *why)
{
    struct exchange *x = exchange;

    (void)why;
    http_cut(x->request);
    exchange_free(x);
}

void exchange_hold(void *exchange)
{
    struct exchange *x = exchange;

    x->is_held = true;
    http_cancel_at_eof(x->request);
}

/* Returns true if another message may be sent to the client now. A lock candidate or watcher that
 * has closed its side counts as gone, as it does while it waits. Otherwise raftd would encode a
 * value of up to 1 MiB for each client that has left. */
bool exchange_has_room(void *exchange)
{
    const struct exchange *x = exchange;

    if ((x->is_held || (x->call && x->call->candidate)) && http_has_ended(x->request)) {
        return false;
    }
    return !has_backlog(x) && http_unsent(x->request) < HTTP_UNREAD_MAX &&
           !http_server_output_is_full(x->shared->server);
}

bool exchange_fits(void *exchange, size_t size)
{
    return size <= HTTP_SMALL_MAX || exchange_has_room(exchange);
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
    size_t size = transcode_size(message);

    *item = (struct backlog_item){
        .pool = pool_take(parts),
        .size = size + (is_stream ? strlen(JSON_RESULT_BEGIN JSON_RESULT_END) : 0),
        .is_stream = is_stream};
    item->pool.spare = NULL; /* the pool may outlive the engine */
    transcoder_begin(&item->json, copy_message(&item->pool, message));
    item->memory = item->pool.size + min_u64(size, VALUES_COUNTED);
    STAILQ_INSERT_TAIL(&x->backlog, item, link);
    x->backlog_memory += item->memory;
    http_set_backlog(x->request, x->backlog_memory);
    if (!is_stream) {
        http_reply_begin(x->request, HTTP_TYPE_JSON, size);
    }
}

/* Appends a small message to the body as JSON, and returns true. A large one goes to the backlog
 * instead; the body is then empty, and the result is false. */
static bool encode(struct exchange *x, const ProtobufCMessage *message, bool is_stream)
{
    struct transcoder json;

    if (!has_backlog(x)) {
        transcoder_begin(&json, message);
        if (transcoder_write(&json, x->body, HTTP_UNREAD_MAX)) {
            return true;
        }
        TAILQ_INSERT_TAIL(&x->shared->sending, x, link);
    }
    clear_body(x);
    x->is_streaming = true;
    add_to_backlog(x, message, is_stream, &x->shared->calls->scratch);
    return false;
}

static bool can_send(const struct exchange *x)
{
    return !http_is_gone(x->request) && http_unsent(x->request) < HTTP_UNREAD_MAX;
}

static void send_more(struct exchange *x)
{
    TAILQ_REMOVE(&x->shared->sending, x, link);
    while (has_backlog(x) && can_send(x)) {
        struct backlog_item *item = STAILQ_FIRST(&x->backlog);

        if (item->is_stream && !item->has_begun) {
            item->has_begun = true;
            http_stream_announce(x->request, item->size);
            buf_put_str(x->body, JSON_RESULT_BEGIN);
        }
        if (transcoder_write(&item->json, x->body, HTTP_UNREAD_MAX)) {
            buf_put_str(x->body, item->is_stream ? JSON_RESULT_END : "");
            drop_first(x);
        }
        http_stream_put(x->request, x->body);
        x->body->size = 0;
    }
    http_set_backlog(x->request, x->backlog_memory);
    if (has_backlog(x)) {
        TAILQ_INSERT_TAIL(&x->shared->sending, x, link);
    } else if (x->has_ended) {
        buf_put(x->body, x->last.data, x->last.size);
        buf_done(&x->last);
        exchange_reply(x);
    }
}

/* Sends more of the backlogs, up to one turn's share. An exchange that has sent moves to the end of
 * the list, and is skipped there because its connection is full. */
void exchanges_send(struct exchange_shared *shared)
{
    struct turn_share share = {0};

    for (struct exchange *x = TAILQ_FIRST(&shared->sending), *next; x; x = next) {
        next = TAILQ_NEXT(x, link);
        if (can_send(x) && turn_share_take(shared->calls, &share)) {
            send_more(x);
        }
    }
}

bool exchanges_have_work(const struct exchange_shared *shared)
{
    const struct exchange *x = TAILQ_FIRST(&shared->sending);

    while (x && !can_send(x)) {
        x = TAILQ_NEXT(x, link);
    }
    return x != NULL;
}

/* ---- Errors ---- */

void exchange_count(struct api_stats *stats, const struct call_error *error)
{
    int status = v1_error_status(error->code);

    stats->denied += status == 401 || status == 403;
    stats->http.refused += status == 413 || status == 429;
    stats->unavailable += status == 503;
}

static int grpc_status(enum grpc_code code)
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
    return grpc_status(error.code);
}

static int put_stream_error(struct etcd_status error, struct buf *out)
{
    struct jw json = jw_begin(out);
    int status = grpc_status(error.code);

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

static bool is_stream(const struct exchange *x)
{
    return x->method && x->method->method.flags & METHOD_STREAM;
}

static void v3_message(void *exchange, const void *message)
{
    struct exchange *x = exchange;

    begin_stream(x, HTTP_TYPE_JSON);
    buf_put_str(x->body, JSON_RESULT_BEGIN);
    if (encode(x, message, true)) {
        buf_put_str(x->body, JSON_RESULT_END);
        exchange_put(x, HTTP_TYPE_JSON);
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

static void v3_end(void *exchange, const void *answer, const struct call_error *error)
{
    struct exchange *x = exchange;

    if (error) {
        exchange_count(x->shared->stats, error);
        x->status = is_stream(x)
                        ? put_stream_error(etcd_status_of(x->method, x->call, error), x->body)
                        : exchange_put_error(etcd_status_of(x->method, x->call, error), x->body);
    } else if (answer) {
        (void)encode(x, answer, false);
    }
    if (error && should_break_connection(x, error)) {
        http_reply_cut(x->request, x->status, HTTP_TYPE_JSON, x->body);
        exchange_free(x);
    } else {
        exchange_reply(x);
    }
}

const struct sink exchange_v3 = {v3_message,        v3_end,       exchange_cut, exchange_hold,
                                 exchange_has_room, exchange_fits};

/* ---- etcd v2 ---- */

enum { V2_NO_KEY = 100, V2_UNAUTHORIZED = 110, V2_INVALID = 209, V2_UNAVAILABLE = 300 };

static void put_v2_range(struct exchange *x, const Etcd__RangeResponse *range)
{
    const Etcd__RangeRequest *request = call_request(x->call);
    struct jw json = jw_begin(x->body);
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
    struct jw json = jw_begin(x->body);

    x->status = grpc_status(error.code);
    jw_object(&json, NULL);
    jw_u64(&json, "errorCode", codes[error.code] ? codes[error.code] : V2_INVALID);
    jw_str(&json, "message", error.text);
    jw_object_end(&json);
}

static void v2_end(void *exchange, const void *answer, const struct call_error *error)
{
    struct exchange *x = exchange;

    if (error) {
        exchange_count(x->shared->stats, error);
        put_v2_error(x, etcd_status_of(x->method, x->call, error));
    } else {
        put_v2_range(x, answer);
    }
    buf_put_u8(x->body, '\n');
    exchange_reply(x);
}

const struct sink exchange_v2 = {
    NULL, v2_end, exchange_cut, exchange_hold, exchange_has_room, exchange_fits};
