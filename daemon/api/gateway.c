#include "api/gateway.h"

#include <string.h>

#include "api/calls.h"
#include "api/methods.h"
#include "api/v1.h"
#include "base/err.h"

#define V2_KEYS "/v2/keys"

/* The rest of the text, or NULL. */
static const char *after(const char *prefix, const char *text)
{
    return text && strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

/* ---- Refusals ---- */

static void refuse(struct gateway *g, struct exchange *x, const struct sink *sink,
                   enum api_failure failure)
{
    const struct api_error error = error_of(failure);

    calls_count_error(g->calls, failure);
    sink->end(x, &error);
}

/* False: the request was refused. */
static bool has_verb(struct exchange *x, enum http_method wanted)
{
    enum http_method verb = http_method(x->request);

    if (verb == wanted || (wanted == HTTP_GET && !http_wants_body(x->request))) {
        return true;
    }
    (void)exchange_put_error(
        (struct api_error){.code = CODE_UNIMPLEMENTED, .text = "Method Not Allowed"}, &x->body);
    http_put_header(x->request, "Allow", wanted == HTTP_POST ? "POST" : "GET, HEAD, OPTIONS");
    x->status = 405;
    exchange_reply(x);
    return false;
}

/* Else any web page could write to loopback. A page whose host name was pointed at this address
 * sends neither header with a GET, so paths that read by GET also look at the client's name. */
static bool is_from_browser(const struct http_request *r)
{
    bool reads_by_get = after(V2_KEYS, http_path(r)) || after(V1_PATHS, http_path(r));

    return http_header(r, "Origin") || http_header(r, "Sec-Fetch-Site") ||
           (reads_by_get && after("Mozilla/", http_header(r, "User-Agent")));
}

/* ---- Calls ---- */

typedef int request_reader(const struct exchange *x, struct messages *out, struct buf *why);

static int read_v3(const struct exchange *x, struct messages *out, struct buf *why)
{
    uint32_t count_max = x->method->flags & METHOD_MANY ? GATEWAY_MESSAGES_MAX : 1;
    size_t size_max = x->method->flags & METHOD_PUBLIC ? HTTP_SMALL_MAX : GATEWAY_BODY_MAX;
    struct buf body = BUF_INIT;

    http_take_body(x->request, &body);
    int code = body.size > size_max ? -RD_ETOO_LARGE
                                    : transcode_in((const char *)body.data, body.size,
                                                   x->method->request, count_max, out, why);
    buf_done(&body);
    return code;
}

static int read_v2(const struct exchange *x, struct messages *out, struct buf *why)
{
    Etcd__RangeRequest *range = pool_message(&out->pool, &etcd__range_request__descriptor);
    struct buf key = BUF_INIT;

    if (strstr(http_query(x->request), "wait=true")) {
        buf_put_str(why, "raftd has no watches in v2; use /v3/watch");
        return -RD_EINVALID;
    }
    http_unescape(after(V2_KEYS, http_path(x->request)), &key);
    range->key = (ProtobufCBinaryData){key.size, pool_keep(&out->pool, key.data)};
    out->items = pool_list(&out->pool, 1);
    out->items[out->count++] = range;
    return 0;
}

/* The body of a client without credentials is not parsed. */
static void start(struct gateway *g, struct exchange *x, const struct sink *sink,
                  request_reader *read)
{
    const struct user *user;
    struct messages requests = {0};
    struct buf why = BUF_INIT;
    enum api_failure failure =
        calls_identify(g->calls, x->method, http_header(x->request, "Authorization"), &user);
    int code = failure ? 0 : read(x, &requests, &why);

    if (!failure && code == 0) {
        x->call = call_new(g->calls, x->method, &requests, sink, x);
        x->call->user = user;
        calls_start(x->call);
        return;
    }
    if (code == -RD_EINVALID) {
        x->method = NULL; /* in etcd, this error never has the form of a stream */
        sink->end(x, &(struct api_error){.code = CODE_INVALID, .text = buf_str(&why)});
    } else {
        refuse(g, x, sink, failure ? failure : error_from(code));
    }
    pool_done(&requests.pool);
    buf_done(&why);
}

/* ---- Paths ---- */

static void serve_v3(struct gateway *g, struct exchange *x)
{
    if (x->method->run) {
        start(g, x, &exchange_v3, read_v3);
    } else {
        exchange_v3.end(x,
                        &(struct api_error){.code = CODE_UNIMPLEMENTED, .text = x->method->help});
    }
}

static void serve_v2(struct gateway *g, struct exchange *x)
{
    x->method = method_find("kv/range");
    start(g, x, &exchange_v2, read_v2);
}

static void serve_version(struct gateway *g, struct exchange *x)
{
    (void)g;
    buf_put_str(&x->body, "{\"etcdserver\":\"" API_ETCD_VERSION
                          "\",\"etcdcluster\":\"3.4.0\",\"raftd\":\"" RAFTD_VERSION "\"}");
    exchange_reply(x);
}

static void serve_health(struct gateway *g, struct exchange *x)
{
    bool is_healthy = !g->calls->leaderless_since && state_level(node_state(g->calls->node)) >= 2;

    buf_printf(&x->body, "{\"health\":\"%s\"}", is_healthy ? "true" : "false");
    x->status = is_healthy ? 200 : 503;
    exchange_reply(x);
}

typedef void path_server(struct gateway *g, struct exchange *x);

static path_server *server_of(const struct exchange *x)
{
    const char *path = http_path(x->request);

    if (x->method || after(V2_KEYS "/", path)) {
        return x->method ? serve_v3 : serve_v2;
    }
    if (strcmp(path, "/version") == 0) {
        return serve_version;
    }
    bool is_haproxy = http_method(x->request) == HTTP_OPTIONS && strcmp(path, "/") == 0;
    return is_haproxy || strcmp(path, "/health") == 0 ? serve_health : NULL;
}

static void serve(struct gateway *g, struct exchange *x)
{
    if (http_is_gone(x->request)) {
        exchange_v3.cut(x);
        return;
    }
    path_server *server = server_of(x);
    bool is_v1 = after(V1_PATHS, http_path(x->request));
    if (is_from_browser(x->request)) {
        refuse(g, x, is_v1 ? &exchange_v1 : &exchange_v3, API_BROWSER);
    } else if (is_v1) {
        v1_serve(g->calls, x);
    } else if (!server) {
        refuse(g, x, &exchange_v3, API_NO_PATH);
    } else if (has_verb(x, x->method ? HTTP_POST : HTTP_GET)) {
        server(g, x);
    }
}

/* ---- The server ---- */

static void *on_request(void *gateway, struct http_request *request)
{
    struct gateway *g = gateway;
    struct exchange *x = mem_alloc(sizeof *x);
    const char *path = after("/v3/", http_path(request));

    path = path ? path : after("/v3beta/", http_path(request));
    *x = (struct exchange){.server = g->server,
                           .request = request,
                           .method = path ? method_find(path) : v1_find(request),
                           .status = 200};
    TAILQ_INSERT_TAIL(&g->fresh[method_lane(x->method)], x, link);
    return x;
}

static void on_gone(void *exchange)
{
    struct exchange *x = exchange;

    if (x->call) {
        call_abandon(x->call);
    }
}

static int put_refusal(enum http_excess excess, const char *begin, struct buf *out)
{
    if (after(" " V1_PATHS, strchr(begin, ' '))) {
        return exchange_v1_put_excess(excess, out);
    }
    return exchange_put_error(error_of(excess == HTTP_TOO_LARGE ? API_TOO_LARGE : API_TOO_MANY),
                              out);
}

int gateway_open(struct gateway *g, struct event_base *base, struct calls *calls)
{
    const struct http_server_config config = {
        .listen = calls->config.listen,
        .connections_max = calls->config.streams_max + GATEWAY_CONNECTIONS_SPARE,
        .body_max = GATEWAY_BODY_MAX,
        .idle_ms =
            UINT32_MAX, /* a LavinMQ that stops sends its revocation once, on an idle connection */
        .tls = calls->config.tls,
        .user = g,
        .on_request = on_request,
        .on_gone = on_gone,
        .put_refusal = put_refusal};

    *g = (struct gateway){.calls = calls};
    for (enum lane lane = 0; lane < LANES; lane++) {
        TAILQ_INIT(&g->fresh[lane]);
    }
    return http_server_open(base, &config, &g->server);
}

static struct exchange *take_first(struct exchanges *list)
{
    struct exchange *x = TAILQ_FIRST(list);

    TAILQ_REMOVE(list, x, link);
    return x;
}

void gateway_close(struct gateway *g)
{
    for (enum lane lane = 0; lane < LANES; lane++) {
        while (!TAILQ_EMPTY(&g->fresh[lane])) {
            exchange_v3.cut(take_first(&g->fresh[lane]));
        }
    }
    http_server_close(g->server);
}

void gateway_take(struct gateway *g)
{
    for (enum lane lane = 0; lane < calls_lanes(g->calls); lane++) {
        struct share share = {0};

        while (!TAILQ_EMPTY(&g->fresh[lane]) && share_take(&share)) {
            serve(g, take_first(&g->fresh[lane]));
        }
    }
}

mono_ms gateway_due(const struct gateway *g)
{
    bool is_idle = TAILQ_EMPTY(&g->fresh[LANE_URGENT]) && TAILQ_EMPTY(&g->fresh[LANE_NORMAL]);

    return is_idle ? http_server_due(g->server) : g->calls->now;
}
