/* The table of the paths under /v1/. Makes calls of their requests. */
#include <string.h>

#include "api/calls.h"
#include "api/v1.h"
#include "api/v1_query.h"
#include "base/err.h"

struct route {
    struct method method; /* its path is "VERB /path". A last word in capitals is the argument */
    unsigned parameters;
    const char *(*check)(const struct admin_request *r); /* may be NULL */
};

static const char *check_changes(const struct admin_request *r)
{
    return r->key ? request_check_watch(r) : "give key=KEY, prefix=PREFIX, or prefix= for all keys";
}

static const char *check_grant(const struct admin_request *r)
{
    return r->ttl_ms ? NULL : "a lease needs a TTL: add ?ttl=30s to the path";
}

static const char *check_unlock(const struct admin_request *r)
{
    return r->lease ? request_check_name(r)
                    : "only its holder releases a lock: add ?lease=ID to the path";
}

#define P(name) (1U << V1_##name)
#define CONDITIONS (P(IF_REVISION) | P(LOCK) | P(FENCE))
#define STREAM (METHOD_STREAM | METHOD_HELD)

/* In the order of the manual. */
/* clang-format off */
static const struct route routes[] = {
    {{"GET /v1/keys/KEY", NULL, v1_get, 0,
      "The key and its value. With `raw`, only the value. With `stale`, from this node's own state."},
     P(STALE) | P(RAW), request_check_key},
    {{"PUT /v1/keys/KEY", NULL, v1_write, 0,
      "Stores the body. `ttl=30s` or `lease=ID` gives the key a lease. Conditions: `if_revision=N`, "
      "`lock=NAME&fence=N`, or `fence=TERM`."},
     CONDITIONS | P(TTL) | P(LEASE), request_check_write},
    {{"DELETE /v1/keys/KEY", NULL, v1_write, 0,
      "Deletes the key, with the same conditions."},
     CONDITIONS, request_check_key},
    {{"GET /v1/keys", NULL, v1_list, 0,
      "Lists keys: `prefix=P`, `from=KEY`, `limit=N`, `keys_only`, `stale`."},
     P(PREFIX) | P(FROM) | P(LIMIT) | P(KEYS_ONLY) | P(STALE), NULL},
    {{"GET /v1/changes", NULL, v1_changes, STREAM | METHOD_RESUMES,
      "A stream of the changes of `key=KEY` or `prefix=P`, from now on or `after=REVISION`. The "
      "header Last-Event-ID replaces that revision."},
     P(KEY) | P(PREFIX) | P(AFTER), check_changes},

    {{"POST /v1/leases", NULL, v1_grant, 0,
      "Makes a lease with `ttl=30s`."},
     P(TTL), check_grant},
    {{"GET /v1/leases", NULL, v1_leases, 0,
      "Lists the leases. If more_after is not null, continue with `after=ID`."},
     P(AFTER_LEASE), NULL},
    {{"GET /v1/leases/ID", NULL, v1_lease, 0,
      "The remaining time and the keys of the lease."},
     0, NULL},
    {{"POST /v1/leases/ID", NULL, v1_renew, METHOD_URGENT,
      "Renews it. It then lasts for ttl_ms from the time at which the request was sent."},
     0, NULL},
    {{"DELETE /v1/leases/ID", NULL, v1_revoke, METHOD_URGENT,
      "Ends it, which deletes its keys and releases its locks."},
     0, NULL},

    {{"POST /v1/locks/NAME", NULL, v1_lock, METHOD_HELD,
      "Acquires the lock, with the body as its value. If it is still held after `wait=30s` (default "
      "0), the answer is 409 with the holder. raftd makes a lease with `ttl=10s` (the default), and "
      "renews it until the answer. With `lease=ID`, the client renews that lease."},
     P(TTL) | P(LEASE) | P(WAIT), request_check_name},
    {{"GET /v1/locks/NAME", NULL, v1_holder, 0,
      "The holder, or 404."},
     P(WATCH), request_check_name},
    {{"GET /v1/locks/NAME?watch", NULL, v1_watch_holder, STREAM,
      "A stream: the holder now and after each change. Without one, value, lease and fence are null."},
     P(WATCH), request_check_name},
    {{"DELETE /v1/locks/NAME", NULL, v1_unlock, METHOD_URGENT,
      "The client with `lease=ID` releases the lock, or stops waiting. The lease remains."},
     P(LEASE), check_unlock},
};
/* clang-format on */

enum { ROUTES = sizeof routes / sizeof *routes };

void api_each_route(api_method_cb *cb, void *arg)
{
    for (const struct route *route = routes; route < routes + ROUTES; route++) {
        cb(arg, route->method.path, route->method.help);
    }
}

/* ---- Finding the route ---- */

static const char *placeholder_of(const struct route *route)
{
    const char *pattern = strchr(route->method.path, '/');

    return pattern + strcspn(pattern, "KIN");
}

/* What the path has in place of KEY, ID or NAME. NULL: the route has another path. */
static const char *argument_of(const struct route *route, const struct http_request *r)
{
    const char *pattern = strchr(route->method.path, '/'), *path = http_path(r);
    size_t size = (size_t)(placeholder_of(route) - pattern);

    return strncmp(pattern, path, size) == 0 && (pattern[size] || !path[size]) ? path + size : NULL;
}

const struct method *v1_find(const struct http_request *r)
{
    static const char *const verbs[] = {[HTTP_GET] = "GET",
                                        [HTTP_HEAD] = "GET",
                                        [HTTP_POST] = "POST",
                                        [HTTP_PUT] = "PUT",
                                        [HTTP_DELETE] = "DELETE"};
    const char *verb = verbs[http_method(r)];

    for (const struct route *route = routes; verb && route < routes + ROUTES; route++) {
        if (strncmp(route->method.path, verb, strlen(verb)) == 0 && argument_of(route, r)) {
            return &route->method;
        }
    }
    return NULL;
}

static void refuse_route(struct exchange *x)
{
    const struct api_error no_path = error_of(API_NO_PATH);
    struct buf verbs = BUF_INIT;

    for (const struct route *route = routes; route < routes + ROUTES; route++) {
        const char *path = route->method.path;

        if (argument_of(route, x->request) && !strchr(path, '?')) {
            buf_printf(&verbs, "%s%.*s", verbs.size ? ", " : "this path takes ",
                       (int)strcspn(path, " "), path);
        }
    }
    if (verbs.size > 0) {
        struct jw json = exchange_v1_error(x, -RD_EINVALID, buf_str(&verbs));

        jw_object_end(&json);
        x->status = 405;
        http_put_header(x->request, "Allow", strpbrk(buf_str(&verbs), "GPD"));
    }
    exchange_v1.end(x, verbs.size > 0 ? NULL : &no_path);
    buf_done(&verbs);
}

/* ---- Reading the request ---- */

static int read_text(enum v1_parameter parameter, const char *text, struct call_v1 *out)
{
    struct buf plain = BUF_INIT;

    http_unescape(text, &plain);
    int code = v1_query_take(parameter, &plain, out);
    buf_done(&plain);
    return code;
}

static int read_value(struct http_request *r, struct call_v1 *out)
{
    struct buf body = BUF_INIT;

    http_take_body(r, &body);
    out->request.value = blob_copy(body.data, body.size);
    buf_done(&body);
    if (out->request.value->size > STATE_VALUE_MAX) {
        return v1_query_refuse(out, -RD_ETOO_LARGE, "the value has %u bytes, the limit is %d",
                               out->request.value->size, STATE_VALUE_MAX);
    }
    return 0;
}

static int read_request(const struct route *route, struct http_request *r, struct call_v1 *out)
{
    const char *placeholder = placeholder_of(route), *last = http_header(r, "Last-Event-ID");
    int code = v1_query_read(http_query(r), route->parameters, out);

    out->is_ndjson = http_accepts(r, HTTP_TYPE_NDJSON);
    if (code == 0 && placeholder[0]) {
        code = read_text(strcmp(placeholder, "ID") == 0 ? V1_LEASE : V1_KEY, argument_of(route, r),
                         out);
    }
    if (code == 0 && route->method.flags & METHOD_RESUMES && last && last[0]) {
        code = read_text(V1_AFTER, last, out);
    }
    if (code == 0 && (http_method(r) == HTTP_PUT || http_method(r) == HTTP_POST)) {
        code = read_value(r, out);
    }
    const char *wrong = code == 0 && route->check ? route->check(&out->request) : NULL;
    return wrong ? v1_query_refuse(out, -RD_EINVALID, "%s", wrong) : code;
}

void v1_serve(struct calls *calls, struct exchange *x)
{
    const struct route *route = (const struct route *)x->method;

    if (!route) {
        refuse_route(x);
        return;
    }
    struct call *call = x->call =
        call_new(calls, x->method, &(struct messages){0}, &exchange_v1, x);
    enum api_failure failure =
        calls_identify(calls, x->method, http_header(x->request, "Authorization"), &call->user);
    if (failure) {
        call_end(call, failure);
        return;
    }
    call->v1 = pool_array(&call->requests.pool, 1, sizeof *call->v1);
    call->code = read_request(route, x->request, call->v1);
    call->lease = call->v1->request.lease;
    call->method = &route[call->v1->is_watch].method; /* ?watch is the next row */
    if (call->method->flags & METHOD_STREAM && !http_wants_body(x->request)) {
        v1_fail(call, -RD_EINVALID, "a stream needs GET");
    } else if (!v1_failed(call)) {
        calls_start(call);
    }
}
