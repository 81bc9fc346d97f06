/* The table of the paths under /v1/, and the code that turns their requests into calls. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/err.h"
#include "core/native/request.h"
#include "ports/api/exchange.h"
#include "ports/api/v1_query.h"

enum { BEAT_MS = 5000 };

enum path_argument { NONE, KEY, ID, NAME, NAME_WATCHED };

#define IN_PATH(name, help) {name, HTTP_STRING, help, HTTP_IN_PATH, true}
#define SLASHES " A slash may be written as / or as %2F."

/* clang-format off */
static const struct {
    const char *placeholder;           /* the placeholder in the manual */
    enum v1_parameter parameter; /* the parameter as which the argument is parsed */
    struct http_parameter doc;
} arguments[] = {
    [NONE] = {"", V1_PARAMETERS, {0}},
    [KEY] = {"KEY", V1_KEY, IN_PATH("key", "The key: 1 to 4096 bytes." SLASHES)},
    [ID] = {"ID", V1_LEASE, IN_PATH("id", "The id of the lease, in hexadecimal.")},
    [NAME] = {"NAME", V1_KEY, IN_PATH("name", "The name of the lock: 1 to 463 bytes." SLASHES)},
    [NAME_WATCHED] = {"NAME", V1_KEY, {0}},
};

/* Headers that stand in for a parameter. A route that has the parameter takes the header, too. */
static const struct {
    enum v1_parameter parameter;
    struct http_parameter doc;
} headers[] = {
    {V1_IF_REVISION, {"If-Match", HTTP_STRING,
     "A condition: the key has one of these ETags. `*`: the key exists. A conflict then has the status 412.", HTTP_IN_HEADER, false}},
    {V1_IF_REVISION, {"If-None-Match", HTTP_STRING,
     "A condition: the key has none of these ETags. `*`: the key does not exist. A conflict then has "
     "the status 412.", HTTP_IN_HEADER, false}},
    {V1_AFTER, {"Last-Event-ID", HTTP_STRING,
     "The id of the last event that the client has. It replaces `after`.", HTTP_IN_HEADER, false}},
};
/* clang-format on */

struct v1_route {
    enum http_method verb;
    const char *path;
    enum path_argument path_argument; /* what the rest of the path is */
    enum native_op op;                /* NATIVE_OPS if the route makes no call */
    unsigned allowed_params;
    const char *(*validate)(const struct admin_request *r); /* may be NULL */

    /* The remaining fields are only documentation, as in struct http_operation. */
    const char *operation_id, *response_schemas;
    short error_statuses[6]; /* of errors, besides those that each call can have */
    const char *help;
    const char *request_body_help, *stream_schemas;
    unsigned required_params; /* a bit for each required parameter */
};

static const char *check_watch_request(const struct admin_request *r)
{
    return r->key ? native_check_watch(r) : "give key=KEY, prefix=PREFIX, or prefix= for all keys";
}

static const char *check_lease_grant(const struct admin_request *r)
{
    return r->ttl_ms ? NULL : "a lease needs a TTL: add ?ttl=30s to the path";
}

static const char *check_unlock(const struct admin_request *r)
{
    return r->lease ? native_check_lock_name(r)
                    : "only its holder releases a lock: add ?lease=ID to the path";
}

#define P(name) (1U << V1_##name)
#define CONDITIONS (P(IF_REVISION) | P(LOCK) | P(FENCE))

/* In the order of the manual. */
/* clang-format off */
static const struct v1_route routes[] = {
    {HTTP_GET, "/v1/keys/", KEY, NATIVE_GET, P(STALE) | P(RAW), native_check_key,
     "getKey", "Key application/octet-stream", {404, 413},
     .help = "Reads a key."},
    {HTTP_PUT, "/v1/keys/", KEY, NATIVE_PUT, CONDITIONS | P(TTL) | P(LEASE) | P(FORCE), native_check_write,
     "putKey", "PutResult", {404, 409, 412, 413, 507},
     .help = "Writes a key. With `ttl` or `lease`, the key is deleted when that lease ends.",
     .request_body_help = "the value"},
    {HTTP_DELETE, "/v1/keys/", KEY, NATIVE_DELETE, CONDITIONS | P(FORCE), native_check_key,
     "deleteKey", "DeleteResult", {409, 412, 413},
     .help = "Deletes a key. It is no error if the key does not exist. The key of a lock's holder needs `force`."},
    {HTTP_GET, "/v1/keys", NONE, NATIVE_LIST,
     P(PREFIX) | P(FROM) | P(LIMIT) | P(KEYS_ONLY) | P(STALE) | P(REVISION), NULL,
     "listKeys", "KeyList", {410, 413},
     .help = "Lists keys, in the order of their bytes."},
    {HTTP_GET, "/v1/changes", NONE, NATIVE_WATCH, P(KEY) | P(PREFIX) | P(AFTER), check_watch_request,
     "watchKeys", "", {410, 413, 429},
     .help = "Streams the changes of a key or a prefix. To follow keys, list them, and ask for the "
     "changes after the revision of that list.",
     .stream_schemas = "Change Heartbeat Failure"},

    {HTTP_POST, "/v1/leases", NONE, NATIVE_GRANT, P(TTL), check_lease_grant,
     "grantLease", "Lease", {507},
     .help = "Makes a lease.", .required_params = P(TTL)},
    {HTTP_GET, "/v1/leases", NONE, NATIVE_LEASES, P(AFTER_LEASE), NULL,
     "listLeases", "LeaseList", {0},
     .help = "Lists the leases."},
    {HTTP_GET, "/v1/leases/", ID, NATIVE_LEASES, 0, NULL,
     "getLease", "Lease", {404},
     .help = "Reads the remaining time and the keys of a lease."},
    {HTTP_POST, "/v1/leases/", ID, NATIVE_RENEW, 0, NULL,
     "renewLease", "Lease", {404},
     .help = "Renews a lease. It then lasts for ttl_ms from the time at which the request was sent."},
    {HTTP_DELETE, "/v1/leases/", ID, NATIVE_REVOKE, P(FORCE), NULL,
     "revokeLease", "RevokeResult", {404, 409},
     .help = "Ends a lease. That deletes its keys and releases its locks. If raftctl holds a lock "
     "with the lease, the request needs `force`."},

    {HTTP_POST, "/v1/locks/", NAME, NATIVE_LOCK, P(TTL) | P(LEASE) | P(WAIT), native_check_lock_name,
     "acquireLock", "LockResult", {404, 409, 413, 429, 507},
     .help = "Acquires a lock. If it is still held after `wait`, the answer is 409 with the holder. "
     "Without `lease`, raftd makes one with `ttl` (default 10s), and renews it until the answer. "
     "From then on, the client has to renew it.",
     .request_body_help = "the value of the lock, such as the holder's address"},
    {HTTP_GET, "/v1/locks/", NAME, NATIVE_HOLDER, P(WATCH), native_check_lock_name,
     "getLock", "Holder", {404, 413, 429},
     .help = "Reads the holder of a lock. Without one, the answer is 404, unless it is a stream.",
     .stream_schemas = "LockState Heartbeat Failure"},
    {HTTP_DELETE, "/v1/locks/", NAME, NATIVE_UNLOCK, P(LEASE) | P(FORCE), check_unlock,
     "releaseLock", "DeleteResult", {409, 413},
     .help = "Releases a lock. If the client with `lease` waits, it leaves the queue. The lease remains. "
     "If raftctl holds the lock with that lease, the request needs `force`.",
     .required_params = P(LEASE)},
    {HTTP_POST, "/v1/evictions/", NAME, NATIVE_EVICT, P(FENCE), native_check_lock_name,
     "evictHolder", "EvictResult", {404, 409, 413},
     .help = "Evicts the holder of a lock. Its renewals then get 404, so the lock moves within "
     "ttl_ms. The answer does not wait for that."},

    {HTTP_GET, HTTP_DOCUMENT_PATH, NONE, NATIVE_OPS, 0, NULL,
     "getOpenApi", "Document", {0},
     .help = "Describes these paths in OpenAPI 3.0. It needs no credentials, and a browser may read it."},

    /* This row has to be last. It is not documented, because the row without ?watch describes
     * it. */
    {HTTP_GET, "/v1/locks/", NAME_WATCHED, NATIVE_WATCH_HOLDER, P(WATCH), .validate = native_check_lock_name},
};
/* clang-format on */

enum { ROUTES = sizeof routes / sizeof *routes };

static bool has_etag(const struct v1_route *route)
{
    return route->op == NATIVE_GET || route->op == NATIVE_PUT;
}

/* ---- Describing a route ---- */

static void describe_parameters(const struct v1_route *route, struct http_operation *out)
{
    struct http_parameter *next = out->parameters;

    if (route->path_argument) {
        *next++ = arguments[route->path_argument].doc;
    }
    for (enum v1_parameter p = 0; p < V1_PARAMETERS; p++) {
        if (route->allowed_params & 1U << p) {
            rd_assert(next < out->parameters + HTTP_PARAMETERS_MAX);
            *next = v1_query_parameter_doc(p);
            next++->is_required = route->required_params & 1U << p;
        }
    }
    for (size_t i = 0; i < sizeof headers / sizeof *headers; i++) {
        if (route->allowed_params & 1U << headers[i].parameter) {
            rd_assert(next < out->parameters + HTTP_PARAMETERS_MAX);
            *next++ = headers[i].doc;
        }
    }
}

static void describe_responses(const struct v1_route *route, struct http_operation *out)
{
    static const short of_each_call[] = {400, 401, 403, 503, 0};
    const short *const lists[] = {of_each_call, route->error_statuses};
    struct http_response_doc *next = out->responses;

    *next++ = (struct http_response_doc){200, route->response_schemas, "The request has succeeded.",
                                         route->stream_schemas};
    for (size_t i = 0; route->op != NATIVE_OPS && i < sizeof lists / sizeof *lists; i++) {
        for (const short *status = lists[i]; *status; status++) {
            *next++ = (struct http_response_doc){.status = *status, .body_schemas = "Failure"};
        }
    }
}

bool api_operation_at(size_t index, struct http_operation *out)
{
    if (index >= ROUTES || routes[index].path_argument == NAME_WATCHED) {
        return false;
    }
    const struct v1_route *route = &routes[index];
    *out = (struct http_operation){.verb = http_verbs[route->verb],
                                   .id = route->operation_id,
                                   .help = route->help,
                                   .request_body_help = route->request_body_help,
                                   .has_etag = has_etag(route),
                                   .needs_no_auth = route->op == NATIVE_OPS};
    (void)snprintf(out->path, sizeof out->path, "%s%s", route->path,
                   arguments[route->path_argument].placeholder);
    describe_parameters(route, out);
    describe_responses(route, out);
    return true;
}

/* ---- Finding the route ---- */

/* Returns the part of the request's path after the route's path, or NULL if the route does not
 * match. */
static const char *path_after_route(const struct v1_route *route, const struct http_request *r)
{
    const char *path = http_path(r);
    size_t size = strlen(route->path);

    return strncmp(route->path, path, size) == 0 && (route->path_argument || !path[size])
               ? path + size
               : NULL;
}

static const struct v1_route *find_route(const struct http_request *r, bool is_watch)
{
    enum http_method verb = http_method(r) == HTTP_HEAD ? HTTP_GET : http_method(r);

    for (const struct v1_route *route = routes; route < routes + ROUTES; route++) {
        if (route->verb == verb && (route->path_argument == NAME_WATCHED) == is_watch &&
            path_after_route(route, r)) {
            return route;
        }
    }
    return NULL;
}

const struct method *v1_find_method(const struct http_request *r)
{
    const struct v1_route *route = find_route(r, false);

    return route && route->op != NATIVE_OPS ? &native_methods[route->op] : NULL;
}

/* Answers a request for the OpenAPI document, and returns false for any other request. The document
 * is the same on each node of a version, so it has no secret. Any client may ask, so the limit on
 * unread answers applies. */
bool v1_send_openapi(struct exchange *x)
{
    const struct cursor document = x->shared->openapi_json;

    if (strcmp(http_path(x->request), HTTP_DOCUMENT_PATH) != 0 || !find_route(x->request, false)) {
        return false;
    }
    if (exchange_can_send_size(x, document.left)) {
        buf_put(x->reply_body, document.data, document.left);
        exchange_reply(x);
    } else {
        exchange_v1.end_call(
            x, NULL,
            &(struct call_error){.code = -RD_ETOO_MANY,
                                 .why = "too many large answers are unread: try again"});
    }
    return true;
}

bool v1_refuse_verb(struct exchange *x)
{
    struct buf allowed = BUF_INIT, why = BUF_INIT;

    for (const struct v1_route *route = routes; route < routes + ROUTES; route++) {
        if (path_after_route(route, x->request) && route->path_argument != NAME_WATCHED) {
            buf_printf(&allowed, "%s%s", allowed.size ? ", " : "", http_verbs[route->verb]);
        }
    }
    if (allowed.size == 0) {
        return false;
    }
    buf_printf(&why, "this path takes %s", buf_str(&allowed));
    (void)v1_put_error(&(struct call_error){.code = -RD_EINVALID, .why = buf_str(&why)},
                       x->reply_body);
    buf_put_u8(x->reply_body, '\n');
    http_put_header(x->request, "Allow", buf_str(&allowed));
    x->status = 405;
    exchange_reply(x);
    buf_done(&allowed);
    buf_done(&why);
    return true;
}

/* ---- Reading the request ---- */

/* Percent-decodes `text` and stores it in `out` as the value of `parameter`. Returns 0 or a
 * negative code. The answer's body, which is still empty, serves as the buffer. */
static int read_escaped_parameter(struct exchange *x, enum v1_parameter parameter, const char *text,
                                  struct v1_query *out)
{
    http_unescape(text, x->reply_body);
    int code = v1_query_set_parameter(parameter, x->reply_body, out);
    x->reply_body->size = 0;
    return code;
}

static int read_body_as_value(struct http_request *r, struct v1_query *out)
{
    const struct buf *body = http_body(r);

    out->request.value = blob_copy(body->data, body->size);
    if (out->request.value->size > STATE_VALUE_MAX) {
        return v1_query_refuse(out, -RD_ETOO_LARGE, ADMIN_TOO_LARGE, "the value",
                               out->request.value->size, STATE_VALUE_MAX);
    }
    return 0;
}

/* Returns -RD_EINVALID if the body of a DELETE names one of its parameters, and otherwise 0.
 * Without this check, `curl -X DELETE -d if_revision=7` would delete without its condition. */
static int refuse_parameters_in_body(const struct v1_route *route, struct http_request *r,
                                     struct v1_query *out)
{
    const char *name =
        v1_query_find_body_param(buf_str(http_body(r)), http_query(r), route->allowed_params);

    return name ? v1_query_refuse(out, -RD_EINVALID,
                                  "DELETE reads no body: put %s after a ? in the path", name)
                : 0;
}

static int read_headers(const struct v1_route *route, struct exchange *x, struct v1_query *out)
{
    struct buf why = BUF_INIT;
    int code = headers_check_write_request(
        x->request, route->allowed_params & P(IF_REVISION) ? &out->request : NULL, &why);

    x->has_precondition = out->request.http_preconditions != NULL;
    x->has_etag = has_etag(route);
    code = code ? v1_query_refuse(out, code, "%s", buf_str(&why)) : 0;
    buf_done(&why);
    return code;
}

static int read_request(const struct v1_route *route, struct exchange *x, struct v1_query *out)
{
    struct http_request *r = x->request;
    const char *last = http_header(r, "Last-Event-ID");
    int code = v1_query_read(http_query(r), route->allowed_params, out);

    if (code == 0 && http_has_fragment(r)) {
        code = v1_query_refuse(out, -RD_EINVALID, "the path has a #: write it as %%23");
    }
    code = code ? code : read_headers(route, x, out);
    if (code == 0 && route->path_argument) {
        code = read_escaped_parameter(x, arguments[route->path_argument].parameter,
                                      path_after_route(route, r), out);
    }
    if (code == 0 && route->allowed_params & P(AFTER) && last && last[0]) {
        code = read_escaped_parameter(x, V1_AFTER, last, out);
    }
    if (code == 0 && (route->verb == HTTP_PUT || route->verb == HTTP_POST)) {
        code = read_body_as_value(r, out);
    }
    if (code == 0 && route->verb == HTTP_DELETE) {
        code = refuse_parameters_in_body(route, r, out);
    }
    const char *wrong = code == 0 && route->validate ? route->validate(&out->request) : NULL;
    return wrong ? v1_query_refuse(out, -RD_EINVALID, "%s", wrong) : code;
}

void v1_start_call(struct frontend *frontend, struct exchange *x, const struct user *user)
{
    struct v1_query query = {.request.wants_watch_progress = true,
                             .options = {.heartbeat_ms = BEAT_MS, .is_http = true}};
    int code = read_request(find_route(x->request, false), x, &query);
    const struct method *method = &native_methods[find_route(x->request, query.is_watch)->op];

    if (code == 0 && method->flags & METHOD_STREAM && !http_reply_may_have_body(x->request)) {
        code = v1_query_refuse(&query, -RD_EINVALID, "a stream needs GET");
    }
    x->sends_raw_value = query.options.wants_raw_value;
    x->is_ndjson = http_accepts_media_type(x->request, HTTP_TYPE_NDJSON);
    if (code) {
        exchange_v1.end_call(x, NULL, &(struct call_error){.code = code, .why = query.error_text});
    } else {
        x->call =
            native_call_new(frontend, method, &query.request, &query.options, &exchange_v1, x);
        x->call->needs_cluster_level_2 =
            true; /* even for a stale read: the node may have no data yet */
        exchange_start(x, user);
    }
    admin_request_done(&query.request);
}
