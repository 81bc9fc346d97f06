/* The table of the paths under /v1/. Makes calls of their requests. */
#include <string.h>

#include "api/headers.h"
#include "api/v1.h"
#include "api/v1_query.h"
#include "base/err.h"
#include "call/calls.h"
#include "native/request.h"

enum { BEAT_MS = 5000 };

enum argument { NONE, KEY, ID, NAME, NAME_WATCHED };

static const struct {
    const char *shown;           /* in the manual */
    enum v1_parameter parameter; /* that it is read as */
} arguments[] = {[NONE] = {"", V1_PARAMETERS},
                 [KEY] = {"KEY", V1_KEY},
                 [ID] = {"ID", V1_LEASE},
                 [NAME] = {"NAME", V1_KEY},
                 [NAME_WATCHED] = {"NAME?watch", V1_KEY}};

static const char *const verbs[] = {
    [HTTP_GET] = "GET", [HTTP_POST] = "POST", [HTTP_PUT] = "PUT", [HTTP_DELETE] = "DELETE"};

struct route {
    enum http_method verb;
    const char *path;
    enum argument argument; /* the rest of the path */
    enum native_op op;
    unsigned parameters;
    const char *(*check)(const struct admin_request *r); /* may be NULL */
    const char *help;
};

static const char *check_changes(const struct admin_request *r)
{
    return r->key ? native_check_watch(r) : "give key=KEY, prefix=PREFIX, or prefix= for all keys";
}

static const char *check_grant(const struct admin_request *r)
{
    return r->ttl_ms ? NULL : "a lease needs a TTL: add ?ttl=30s to the path";
}

static const char *check_unlock(const struct admin_request *r)
{
    return r->lease ? native_check_name(r)
                    : "only its holder releases a lock: add ?lease=ID to the path";
}

#define P(name) (1U << V1_##name)
#define CONDITIONS (P(IF_REVISION) | P(LOCK) | P(FENCE))

/* In the order of the manual. */
/* clang-format off */
static const struct route routes[] = {
    {HTTP_GET, "/v1/keys/", KEY, NATIVE_GET, P(STALE) | P(RAW), native_check_key,
     "The key and its value. With `raw`, only the value. With `stale`, from this node's own state."},
    {HTTP_PUT, "/v1/keys/", KEY, NATIVE_PUT, CONDITIONS | P(TTL) | P(LEASE), native_check_write,
     "Stores the body. `ttl=30s` or `lease=ID` gives the key a lease. Conditions: `if_revision=N`, "
     "`lock=NAME&fence=N`, or `fence=TERM`."},
    {HTTP_DELETE, "/v1/keys/", KEY, NATIVE_DELETE, CONDITIONS, native_check_key,
     "Deletes the key, with the same conditions."},
    {HTTP_GET, "/v1/keys", NONE, NATIVE_LIST,
     P(PREFIX) | P(FROM) | P(LIMIT) | P(KEYS_ONLY) | P(STALE), NULL,
     "Lists keys: `prefix=P`, `from=KEY`, `limit=N`, `keys_only`, `stale`."},
    {HTTP_GET, "/v1/changes", NONE, NATIVE_WATCH, P(KEY) | P(PREFIX) | P(AFTER), check_changes,
     "A stream of the changes of `key=KEY` or `prefix=P`, from now on or `after=REVISION`. The "
     "header Last-Event-ID replaces that revision."},

    {HTTP_POST, "/v1/leases", NONE, NATIVE_GRANT, P(TTL), check_grant,
     "Makes a lease with `ttl=30s`."},
    {HTTP_GET, "/v1/leases", NONE, NATIVE_LEASES, P(AFTER_LEASE), NULL,
     "Lists the leases. If more_after is not null, continue with `after=ID`."},
    {HTTP_GET, "/v1/leases/", ID, NATIVE_LEASES, 0, NULL,
     "The remaining time and the keys of the lease."},
    {HTTP_POST, "/v1/leases/", ID, NATIVE_RENEW, 0, NULL,
     "Renews it. It then lasts for ttl_ms from the time at which the request was sent."},
    {HTTP_DELETE, "/v1/leases/", ID, NATIVE_REVOKE, 0, NULL,
     "Ends it, which deletes its keys and releases its locks."},

    {HTTP_POST, "/v1/locks/", NAME, NATIVE_LOCK, P(TTL) | P(LEASE) | P(WAIT), native_check_name,
     "Acquires the lock, with the body as its value. If it is still held after `wait=30s` (default "
     "0), the answer is 409 with the holder. raftd makes a lease with `ttl=10s` (the default), and "
     "renews it until the answer. With `lease=ID`, the client renews that lease."},
    {HTTP_GET, "/v1/locks/", NAME, NATIVE_HOLDER, P(WATCH), native_check_name,
     "The holder, or 404."},
    {HTTP_GET, "/v1/locks/", NAME_WATCHED, NATIVE_WATCH_HOLDER, P(WATCH), native_check_name,
     "A stream: the holder now and after each change. Without one, value, lease and fence are null."},
    {HTTP_DELETE, "/v1/locks/", NAME, NATIVE_UNLOCK, P(LEASE), check_unlock,
     "The client with `lease=ID` releases the lock, or stops waiting. The lease remains."},
    {HTTP_POST, "/v1/evictions/", NAME, NATIVE_EVICT, P(FENCE), native_check_name,
     "Evicts the holder of the lock; with `fence=N`, only that one. Its renewals then get 404, so "
     "the lock moves within ttl_ms. The answer does not wait for that."},
};
/* clang-format on */

enum { ROUTES = sizeof routes / sizeof *routes };

void api_each_route(api_method_cb *cb, void *arg)
{
    struct buf text = BUF_INIT;

    for (const struct route *route = routes; route < routes + ROUTES; route++) {
        text.size = 0;
        buf_printf(&text, "%s %s%s", verbs[route->verb], route->path,
                   arguments[route->argument].shown);
        cb(arg, buf_str(&text), route->help);
    }
    buf_done(&text);
}

/* ---- Finding the route ---- */

/* The rest of the request's path. NULL: the route has another path. */
static const char *argument_of(const struct route *route, const struct http_request *r)
{
    const char *path = http_path(r);
    size_t size = strlen(route->path);

    return strncmp(route->path, path, size) == 0 && (route->argument || !path[size]) ? path + size
                                                                                     : NULL;
}

static const struct route *find(const struct http_request *r, bool is_watch)
{
    enum http_method verb = http_method(r) == HTTP_HEAD ? HTTP_GET : http_method(r);

    for (const struct route *route = routes; route < routes + ROUTES; route++) {
        if (route->verb == verb && (route->argument == NAME_WATCHED) == is_watch &&
            argument_of(route, r)) {
            return route;
        }
    }
    return NULL;
}

const struct method *v1_find(const struct http_request *r)
{
    const struct route *route = find(r, false);

    return route ? &native_methods[route->op] : NULL;
}

bool v1_refuse_verb(struct exchange *x)
{
    struct buf allowed = BUF_INIT, why = BUF_INIT;

    for (const struct route *route = routes; route < routes + ROUTES; route++) {
        if (argument_of(route, x->request) && route->argument != NAME_WATCHED) {
            buf_printf(&allowed, "%s%s", allowed.size ? ", " : "", verbs[route->verb]);
        }
    }
    if (allowed.size == 0) {
        return false;
    }
    buf_printf(&why, "this path takes %s", buf_str(&allowed));
    (void)v1_put_error(&(struct call_error){.code = -RD_EINVALID, .why = buf_str(&why)}, x->body);
    buf_put_u8(x->body, '\n');
    http_put_header(x->request, "Allow", buf_str(&allowed));
    x->status = 405;
    exchange_reply(x);
    buf_done(&allowed);
    buf_done(&why);
    return true;
}

/* ---- Reading the request ---- */

/* The body of the answer is still empty, and lends its memory. */
static int read_text(struct exchange *x, enum v1_parameter parameter, const char *text,
                     struct v1_query *out)
{
    http_unescape(text, x->body);
    int code = v1_query_take(parameter, x->body, out);
    x->body->size = 0;
    return code;
}

static int read_value(struct http_request *r, struct v1_query *out)
{
    const struct buf *body = http_body(r);

    out->request.value = blob_copy(body->data, body->size);
    if (out->request.value->size > STATE_VALUE_MAX) {
        return v1_query_refuse(out, -RD_ETOO_LARGE, ADMIN_TOO_LARGE, "the value",
                               out->request.value->size, STATE_VALUE_MAX);
    }
    return 0;
}

/* `curl -X DELETE -d if_revision=7` would delete without its condition. */
static int refuse_parameters_in_body(const struct route *route, struct http_request *r,
                                     struct v1_query *out)
{
    const char *name = v1_query_named_in(buf_str(http_body(r)), route->parameters);

    return name ? v1_query_refuse(out, -RD_EINVALID,
                                  "DELETE reads no body: put %s after a ? in the path", name)
                : 0;
}

static int read_headers(const struct route *route, struct exchange *x, struct v1_query *out)
{
    bool had_revision = out->request.if_revision_set;
    struct buf why = BUF_INIT;
    int code =
        headers_read(x->request, route->parameters & P(IF_REVISION) ? &out->request : NULL, &why);

    x->has_precondition = out->request.if_revision_set && !had_revision;
    x->has_etag = route->op == NATIVE_GET || route->op == NATIVE_PUT;
    code = code ? v1_query_refuse(out, code, "%s", buf_str(&why)) : 0;
    buf_done(&why);
    return code;
}

static int read_request(const struct route *route, struct exchange *x, struct v1_query *out)
{
    struct http_request *r = x->request;
    const char *last = http_header(r, "Last-Event-ID");
    int code = v1_query_read(http_query(r), route->parameters, out);

    if (code == 0 && http_has_fragment(r)) {
        code = v1_query_refuse(out, -RD_EINVALID, "the path has a #: write it as %%23");
    }
    code = code ? code : read_headers(route, x, out);
    if (code == 0 && route->argument) {
        code = read_text(x, arguments[route->argument].parameter, argument_of(route, r), out);
    }
    if (code == 0 && route->parameters & P(AFTER) && last && last[0]) {
        code = read_text(x, V1_AFTER, last, out);
    }
    if (code == 0 && (route->verb == HTTP_PUT || route->verb == HTTP_POST)) {
        code = read_value(r, out);
    }
    if (code == 0 && route->verb == HTTP_DELETE) {
        code = refuse_parameters_in_body(route, r, out);
    }
    const char *wrong = code == 0 && route->check ? route->check(&out->request) : NULL;
    return wrong ? v1_query_refuse(out, -RD_EINVALID, "%s", wrong) : code;
}

void v1_start(struct entrance *entrance, struct exchange *x, const struct user *user)
{
    struct v1_query query = {.request.progress = true, .options.beat_ms = BEAT_MS};
    int code = read_request(find(x->request, false), x, &query);
    const struct method *method = &native_methods[find(x->request, query.is_watch)->op];

    if (code == 0 && method->flags & METHOD_STREAM && !http_wants_body(x->request)) {
        code = v1_query_refuse(&query, -RD_EINVALID, "a stream needs GET");
    }
    x->is_raw = query.options.is_raw;
    x->is_ndjson = http_accepts(x->request, HTTP_TYPE_NDJSON);
    if (code) {
        exchange_v1.end(x, NULL, &(struct call_error){.code = code, .why = query.why});
    } else {
        x->call = native_call(entrance, method, &query.request, &query.options, &exchange_v1, x);
        x->call->needs_level_2 = true; /* even a stale read: the node may have no data yet */
        exchange_start(x, user);
    }
    admin_request_done(&query.request);
}
