/* The JSON gateway: turns HTTP requests into calls of the engine. */
#include <string.h>

#include "base/err.h"
#include "core/call/calls.h"
#include "ports/api/exchange.h"
#include "ports/api/json.h"

#define V2_KEYS "/v2/keys"

/* Returns the rest of `text` after `prefix`, or NULL if `text` is NULL or does not begin with
 * it. */
static const char *skip_prefix(const char *prefix, const char *text)
{
    return text && strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

/* ---- Refusals ---- */

static void refuse_request(struct exchange *x, const struct call_transport *sink,
                           enum etcd_failure failure)
{
    static const char *const under_v1[ETCD_FAILURES] = {
        [ETCD_NO_USER] = "this port needs a user: send NAME:SECRET as Authorization: Basic",
        [ETCD_WRONG_SECRET] = "the name of the user or the secret is wrong",
        [ETCD_NO_PATH] = ("there is no such path; try /v1/keys, /v1/changes, /v1/leases or "
                          "/v1/locks/NAME, or see " HTTP_DOCUMENT_PATH),
        [ETCD_BAD_TOKEN] = "the token is not valid: get a new one, or use Authorization: Basic"};
    struct call_error error = etcd_failure_to_error(failure);

    error.why = under_v1[failure] ? under_v1[failure] : error.why;
    sink->end_call(x, NULL, &error);
}

/* Authenticates the client, and stores its user in `*out`, or NULL if none is needed. Returns false
 * after refusing the request. */
static bool authenticate_client(struct exchange *x, const struct call_transport *sink,
                                const struct user **out)
{
    const struct uuid cluster = calls_cluster(x->shared->calls);
    enum etcd_failure failure = ETCD_OK;

    *out = NULL;
    if (x->etcd_method && x->etcd_method->flags & ETCD_PUBLIC) {
        return true;
    }
    if (http_client_is_denied(http_conn_of(x->request))) {
        failure = ETCD_NOT_ALLOWED;
    } else if (x->shared->users) {
        failure = users_authenticate(x->shared->users, http_header(x->request, "Authorization"),
                                     &cluster, out);
    }
    if (failure == ETCD_WRONG_SECRET || failure == ETCD_BAD_TOKEN) {
        http_log_wrong_secret(
            http_conn_of(x->request),
            users_name_in_credentials(x->shared->users, http_header(x->request, "Authorization")));
    }
    if (failure) {
        refuse_request(x, sink, failure);
    }
    return !failure;
}

/* Returns true if the request has the HTTP method `wanted`, for which HEAD and OPTIONS count as
 * GET. Otherwise it answers 405 and returns false. */
static bool require_http_method(struct exchange *x, enum http_method wanted)
{
    enum http_method verb = http_method(x->request);

    if (verb == wanted || (wanted == HTTP_GET && !http_reply_may_have_body(x->request))) {
        return true;
    }
    const char *upgrade = http_header(x->request, "Upgrade");
    const char *why = upgrade && strcasestr(upgrade, "websocket")
                          ? "raftd has no WebSocket: send a POST, and read the answer as a stream"
                          : "Method Not Allowed";
    (void)exchange_put_error((struct etcd_status){CODE_UNIMPLEMENTED, why}, x->reply_body);
    http_put_header(x->request, "Allow", wanted == HTTP_POST ? "POST" : "GET, HEAD, OPTIONS");
    x->status = 405;
    exchange_reply(x);
    return false;
}

/* Returns true if the request comes from a browser. Such requests are refused, because any web page
 * could otherwise write to loopback. A page whose host name was pointed at this address sends
 * neither Origin nor Sec-Fetch-Site with a GET, so paths that read by GET also check the
 * User-Agent. */
static bool is_from_browser(const struct http_request *r)
{
    const struct health_path *probe = health_path_find(r);
    bool reads_by_get = skip_prefix(V2_KEYS, http_path(r)) || skip_prefix(V1_PATHS, http_path(r)) ||
                        (probe && !probe->needs_no_auth);

    return http_is_from_browser(r, reads_by_get);
}

/* ---- Calls ---- */

/* Returns true if the client seems to be Patroni or LavinMQ, which switch to another member by
 * themselves. LavinMQ is recognized by the lack of the headers that HTTP libraries add. */
static bool client_fails_over_itself(const struct exchange *x)
{
    return exchange_is_patroni(x) ||
           (!http_header(x->request, "User-Agent") && !http_header(x->request, "Accept-Encoding") &&
            !http_header(x->request, "Content-Type"));
}

typedef int request_reader(const struct exchange *x, struct parsed_messages *out, struct buf *why);

static int parse_v3_request(const struct exchange *x, struct parsed_messages *out, struct buf *why)
{
    uint32_t count_max = x->etcd_method->handler.flags & METHOD_MANY ? GATEWAY_MESSAGES_MAX : 1;
    size_t size_max = x->etcd_method->flags & ETCD_PUBLIC ? HTTP_SMALL_MAX : GATEWAY_BODY_MAX;
    const struct buf *body = http_body(x->request);

    return body->size > size_max
               ? -RD_ETOO_LARGE
               : transcode_from_json(cursor_over(body->data, body->size),
                                     x->etcd_method->request_type, count_max, out, why);
}

static int parse_v2_request(const struct exchange *x, struct parsed_messages *out, struct buf *why)
{
    Etcd__RangeRequest *range = etcd_new_protobuf(&out->pool, &etcd__range_request__descriptor);
    struct buf key = BUF_INIT;

    if (strstr(http_query(x->request), "wait=true")) {
        return buf_fail(why, -RD_EINVALID, "raftd has no watches in v2; use /v3/watch");
    }
    http_unescape(skip_prefix(V2_KEYS, http_path(x->request)), &key);
    range->key = (ProtobufCBinaryData){key.size, pool_adopt_block(&out->pool, key.data)};
    out->items = pool_pointer_array(&out->pool, 1);
    out->items[out->count++] = range;
    return 0;
}

/* Passes all parsed requests to the call, and ends its input. The last request owns the memory of
 * all. */
static void pass_requests_to_call(struct call *call, const struct parsed_messages *requests)
{
    static const struct pool none;

    for (uint32_t i = 0; i < requests->count; i++) {
        call_add_request(call, requests->items[i], i + 1 < requests->count ? none : requests->pool);
    }
    call_half_close(call);
}

/* Authenticates the client, parses the request with `read`, and starts the call. The body of a
 * client without credentials is not parsed. */
static void start_etcd_call(struct exchange *x, const struct call_transport *sink,
                            request_reader *read)
{
    const struct user *user;
    struct parsed_messages requests = {.pool.chunk_cache = &x->shared->calls->pool_chunk_cache};
    struct buf why = BUF_INIT;

    if (!authenticate_client(x, sink, &user)) {
        return;
    }
    int code = headers_check_write_request(x->request, NULL, &why);
    code = code ? code : read(x, &requests, &why);
    if (code == 0) {
        const bool moves =
            x->etcd_method->flags & (ETCD_RENEWS | ETCD_REVOKES) && client_fails_over_itself(x);

        x->call =
            call_new(x->shared->frontend,
                     etcd_handler_or_redirect(x->shared->calls, x->etcd_method, moves), sink, x);
        x->call->retries_elsewhere = moves;
        pass_requests_to_call(x->call, &requests);
        exchange_start(x, user);
        return;
    }
    if (code == -RD_EINVALID) {
        x->etcd_method = NULL; /* in etcd, this error never has the form of a stream */
        sink->end_call(x, NULL,
                       &(struct call_error){.code = code,
                                            .why = buf_str(&why),
                                            .protocol_error_code = ETCD_MALFORMED});
    } else {
        refuse_request(x, sink, ETCD_TOO_LARGE);
    }
    pool_done(&requests.pool);
    buf_done(&why);
}

/* ---- Paths ---- */

static void serve_v1(struct exchange *x)
{
    const struct user *user;

    if (v1_find_method(x->request)) {
        if (authenticate_client(x, &exchange_v1, &user)) {
            v1_start_call(x->shared->frontend, x, user);
        }
    } else if (!v1_refuse_verb(x)) {
        refuse_request(x, &exchange_v1, ETCD_NO_PATH);
    }
}

static void serve_etcd(struct exchange *x)
{
    if (!x->etcd_method) {
        x->etcd_method = etcd_find_http_method("kv/range");
        start_etcd_call(x, &exchange_v2, parse_v2_request);
    } else if (x->etcd_method->handler.run) {
        start_etcd_call(x, &exchange_v3, parse_v3_request);
    } else {
        exchange_v3.end_call(x, NULL,
                             &(struct call_error){.code = -RD_EINVALID,
                                                  .why = x->etcd_method->help,
                                                  .protocol_error_code = ETCD_LEFT_OUT});
    }
}

static void send_health_reply(struct exchange *x, const struct health_path *probe,
                              const struct user *user)
{
    probe->build_reply(x, user);
    if (probe->needs_no_auth || exchange_can_send_size(x, x->reply_body->size)) {
        exchange_reply(x);
        return;
    }
    x->reply_body->size = 0;
    x->content_type = NULL;
    refuse_request(x, &exchange_v1, ETCD_TOO_MANY);
}

/* Answers a health or metrics path, or refuses an unknown path. Missing credentials get the 401 of
 * /v1/, which a scraper understands, and not the 400 of etcd's calls. */
static void serve_health_path(struct exchange *x)
{
    const struct health_path *probe = health_path_find(x->request);
    const struct user *user = NULL;

    if (!probe) {
        refuse_request(x, &exchange_v3, ETCD_NO_PATH);
    } else if (require_http_method(x, HTTP_GET) &&
               (probe->needs_no_auth || authenticate_client(x, &exchange_v1, &user))) {
        send_health_reply(x, probe, user);
    }
}

void gateway_serve(struct exchange *x)
{
    if (http_client_is_gone(x->request)) {
        exchange_abort(x, NULL);
        return;
    }
    if (v1_send_openapi(x)) {
        return;
    }
    bool is_v1 = skip_prefix(V1_PATHS, http_path(x->request));
    if (is_from_browser(x->request)) {
        refuse_request(x, is_v1 ? &exchange_v1 : &exchange_v3, ETCD_BROWSER);
    } else if (is_v1) {
        serve_v1(x);
    } else if (!x->etcd_method && !skip_prefix(V2_KEYS "/", http_path(x->request))) {
        serve_health_path(x);
    } else if (require_http_method(x, x->etcd_method ? HTTP_POST : HTTP_GET)) {
        serve_etcd(x);
    }
}

enum call_priority_lane gateway_route(struct exchange *x)
{
    const char *path = skip_prefix("/v3/", http_path(x->request));

    path = path ? path : skip_prefix("/v3beta/", http_path(x->request));
    x->etcd_method = path ? etcd_find_http_method(path) : NULL;
    return method_lane(x->etcd_method ? &x->etcd_method->handler : v1_find_method(x->request));
}

int gateway_put_refusal(const struct http_refusal *refusal, const char *begin, struct buf *out)
{
    const struct call_error error = {.code = refusal->code,
                                     .why = refusal->why,
                                     .protocol_error_code =
                                         refusal->code == -RD_EINVALID ? ETCD_MALFORMED : 0};

    if (!skip_prefix(" " V1_PATHS, strchr(begin, ' '))) {
        int status = exchange_put_error(etcd_error_to_status(&error), out);

        return refusal->code == -RD_EINVALID ? refusal->status : status;
    }
    (void)v1_put_error(&error, out);
    buf_put_u8(out, '\n');
    return refusal->status;
}
