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

static void refuse(struct exchange *x, const struct sink *sink, enum etcd_failure failure)
{
    static const char *const under_v1[ETCD_FAILURES] = {
        [ETCD_NO_USER] = "this port needs a user: send NAME:SECRET as Authorization: Basic",
        [ETCD_WRONG_SECRET] = "the name of the user or the secret is wrong",
        [ETCD_NO_PATH] = ("there is no such path; try /v1/keys, /v1/changes, /v1/leases or "
                          "/v1/locks/NAME, or see " HTTP_DOCUMENT_PATH),
        [ETCD_BAD_TOKEN] = "the token is not valid: get a new one, or use Authorization: Basic"};
    struct call_error error = etcd_error(failure);

    error.why = under_v1[failure] ? under_v1[failure] : error.why;
    sink->end(x, NULL, &error);
}

/* Authenticates the client, and stores its user in `*out`, or NULL if none is needed. Returns false
 * after refusing the request. */
static bool identify(struct exchange *x, const struct sink *sink, const struct user **out)
{
    const struct uuid cluster = calls_cluster(x->shared->calls);
    enum etcd_failure failure = ETCD_OK;

    *out = NULL;
    if (x->method && x->method->flags & ETCD_PUBLIC) {
        return true;
    }
    if (http_is_denied(http_conn_of(x->request))) {
        failure = ETCD_NOT_ALLOWED;
    } else if (x->shared->users) {
        failure = users_identify(x->shared->users, http_header(x->request, "Authorization"),
                                 &cluster, out);
    }
    if (failure == ETCD_WRONG_SECRET || failure == ETCD_BAD_TOKEN) {
        http_log_wrong_secret(
            http_conn_of(x->request),
            users_name_in(x->shared->users, http_header(x->request, "Authorization")));
    }
    if (failure) {
        refuse(x, sink, failure);
    }
    return !failure;
}

/* Returns true if the request has the HTTP method `wanted`, for which HEAD and OPTIONS count as
 * GET. Otherwise it answers 405 and returns false. */
static bool has_verb(struct exchange *x, enum http_method wanted)
{
    enum http_method verb = http_method(x->request);

    if (verb == wanted || (wanted == HTTP_GET && !http_wants_body(x->request))) {
        return true;
    }
    const char *upgrade = http_header(x->request, "Upgrade");
    const char *why = upgrade && strcasestr(upgrade, "websocket")
                          ? "raftd has no WebSocket: send a POST, and read the answer as a stream"
                          : "Method Not Allowed";
    (void)exchange_put_error((struct etcd_status){CODE_UNIMPLEMENTED, why}, x->body);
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
                        (probe && !probe->is_public);

    return http_is_from_browser(r, reads_by_get);
}

/* ---- Calls ---- */

/* Returns true if the client seems to be Patroni or LavinMQ, which switch to another member by
 * themselves. LavinMQ is recognized by the lack of the headers that HTTP libraries add. */
static bool client_switches_member(const struct exchange *x)
{
    return exchange_is_patroni(x) ||
           (!http_header(x->request, "User-Agent") && !http_header(x->request, "Accept-Encoding") &&
            !http_header(x->request, "Content-Type"));
}

typedef int request_reader(const struct exchange *x, struct messages *out, struct buf *why);

static int read_v3(const struct exchange *x, struct messages *out, struct buf *why)
{
    uint32_t count_max = x->method->method.flags & METHOD_MANY ? GATEWAY_MESSAGES_MAX : 1;
    size_t size_max = x->method->flags & ETCD_PUBLIC ? HTTP_SMALL_MAX : GATEWAY_BODY_MAX;
    const struct buf *body = http_body(x->request);

    return body->size > size_max ? -RD_ETOO_LARGE
                                 : transcode_from_json(cursor_over(body->data, body->size),
                                                       x->method->request, count_max, out, why);
}

static int read_v2(const struct exchange *x, struct messages *out, struct buf *why)
{
    Etcd__RangeRequest *range = etcd_new(&out->pool, &etcd__range_request__descriptor);
    struct buf key = BUF_INIT;

    if (strstr(http_query(x->request), "wait=true")) {
        return buf_fail(why, -RD_EINVALID, "raftd has no watches in v2; use /v3/watch");
    }
    http_unescape(skip_prefix(V2_KEYS, http_path(x->request)), &key);
    range->key = (ProtobufCBinaryData){key.size, pool_keep(&out->pool, key.data)};
    out->items = pool_list(&out->pool, 1);
    out->items[out->count++] = range;
    return 0;
}

/* Passes all parsed requests to the call, and ends its input. The last request owns the memory of
 * all. */
static void feed(struct call *call, const struct messages *requests)
{
    static const struct pool none;

    for (uint32_t i = 0; i < requests->count; i++) {
        call_add_request(call, requests->items[i], i + 1 < requests->count ? none : requests->pool);
    }
    call_half_close(call);
}

/* Authenticates the client, parses the request with `read`, and starts the call. The body of a
 * client without credentials is not parsed. */
static void start(struct exchange *x, const struct sink *sink, request_reader *read)
{
    const struct user *user;
    struct messages requests = {.pool.spare = &x->shared->calls->chunks};
    struct buf why = BUF_INIT;

    if (!identify(x, sink, &user)) {
        return;
    }
    int code = headers_read(x->request, NULL, &why);
    code = code ? code : read(x, &requests, &why);
    if (code == 0) {
        const bool moves =
            x->method->flags & (ETCD_RENEWS | ETCD_REVOKES) && client_switches_member(x);

        x->call =
            call_new(x->shared->frontend, etcd_admit(x->shared->calls, x->method, moves), sink, x);
        x->call->retries_elsewhere = moves;
        feed(x->call, &requests);
        exchange_start(x, user);
        return;
    }
    if (code == -RD_EINVALID) {
        x->method = NULL; /* in etcd, this error never has the form of a stream */
        sink->end(
            x, NULL,
            &(struct call_error){.code = code, .why = buf_str(&why), .detail = ETCD_MALFORMED});
    } else {
        refuse(x, sink, ETCD_TOO_LARGE);
    }
    pool_done(&requests.pool);
    buf_done(&why);
}

/* ---- Paths ---- */

static void serve_v1(struct exchange *x)
{
    const struct user *user;

    if (v1_find(x->request)) {
        if (identify(x, &exchange_v1, &user)) {
            v1_start(x->shared->frontend, x, user);
        }
    } else if (!v1_refuse_verb(x)) {
        refuse(x, &exchange_v1, ETCD_NO_PATH);
    }
}

static void serve_etcd(struct exchange *x)
{
    if (!x->method) {
        x->method = etcd_find("kv/range");
        start(x, &exchange_v2, read_v2);
    } else if (x->method->method.run) {
        start(x, &exchange_v3, read_v3);
    } else {
        exchange_v3.end(x, NULL,
                        &(struct call_error){
                            .code = -RD_EINVALID, .why = x->method->help, .detail = ETCD_LEFT_OUT});
    }
}

static void send_probe(struct exchange *x, const struct health_path *probe, const struct user *user)
{
    probe->put(x, user);
    if (probe->is_public || exchange_fits(x, x->body->size)) {
        exchange_reply(x);
        return;
    }
    x->body->size = 0;
    x->type = NULL;
    refuse(x, &exchange_v1, ETCD_TOO_MANY);
}

/* Answers a health or metrics path, or refuses an unknown path. Missing credentials get the 401 of
 * /v1/, which a scraper understands, and not the 400 of etcd's calls. */
static void serve_probe(struct exchange *x)
{
    const struct health_path *probe = health_path_find(x->request);
    const struct user *user = NULL;

    if (!probe) {
        refuse(x, &exchange_v3, ETCD_NO_PATH);
    } else if (has_verb(x, HTTP_GET) && (probe->is_public || identify(x, &exchange_v1, &user))) {
        send_probe(x, probe, user);
    }
}

void gateway_serve(struct exchange *x)
{
    if (http_is_gone(x->request)) {
        exchange_cut(x, NULL);
        return;
    }
    if (v1_send_document(x)) {
        return;
    }
    bool is_v1 = skip_prefix(V1_PATHS, http_path(x->request));
    if (is_from_browser(x->request)) {
        refuse(x, is_v1 ? &exchange_v1 : &exchange_v3, ETCD_BROWSER);
    } else if (is_v1) {
        serve_v1(x);
    } else if (!x->method && !skip_prefix(V2_KEYS "/", http_path(x->request))) {
        serve_probe(x);
    } else if (has_verb(x, x->method ? HTTP_POST : HTTP_GET)) {
        serve_etcd(x);
    }
}

enum lane gateway_route(struct exchange *x)
{
    const char *path = skip_prefix("/v3/", http_path(x->request));

    path = path ? path : skip_prefix("/v3beta/", http_path(x->request));
    x->method = path ? etcd_find(path) : NULL;
    return method_lane(x->method ? &x->method->method : v1_find(x->request));
}

int gateway_put_refusal(const struct http_refusal *refusal, const char *begin, struct buf *out)
{
    const struct call_error error = {.code = refusal->code,
                                     .why = refusal->why,
                                     .detail = refusal->code == -RD_EINVALID ? ETCD_MALFORMED : 0};

    if (!skip_prefix(" " V1_PATHS, strchr(begin, ' '))) {
        int status = exchange_put_error(etcd_translate(&error), out);

        return refusal->code == -RD_EINVALID ? refusal->status : status;
    }
    (void)v1_put_error(&error, out);
    buf_put_u8(out, '\n');
    return refusal->status;
}
