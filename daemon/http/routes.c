/* The table of paths. */
#include "base/units.h"
#include "http/internal.h"
#include "http/page.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define TYPE_TEXT "text/plain; charset=utf-8"
#define TYPE_HTML "text/html; charset=utf-8"
#define TYPE_METRICS "text/plain; version=0.0.4; charset=utf-8"

struct http_route {
    const char *path;
    void (*run)(struct http_call *call, const struct http_state *state);
    const char *help; /* sentences for the manual */
};

/* ---- Answers ---- */

static void answer_text(struct http_call *call, int code, const char *text)
{
    struct buf *body = &call->http->body;

    body->size = 0;
    buf_put_str(body, text);
    reply_send(call, &(struct http_reply){.code = code, .type = TYPE_TEXT, .body = body});
}

static void put_path(void *out, const char *path, const char *help)
{
    buf_printf(out, "%s: %s\n", path, help);
}

static void answer_page(struct http_call *call)
{
    struct buf *body = &call->http->body;

    body->size = 0;
    buf_put_str(body, (const char *)http_page);
    http_put_header(call->request, "Content-Security-Policy", http_page_policy);
    http_put_header(call->request, "X-Content-Type-Options", "nosniff");
    reply_send(call, &(struct http_reply){.code = 200, .type = TYPE_HTML, .body = body});
}

/* The text is for curl, and for health checks without a path. */
static void run_index(struct http_call *call, const struct http_state *state)
{
    struct buf *body = &call->http->body;

    (void)state;
    http_put_header(call->request, "Vary", "Accept");
    if (http_accepts(call->request, "text/html")) {
        answer_page(call);
        return;
    }
    body->size = 0;
    buf_put_str(body, "raftd is running. Its paths:\n\n");
    http_each_path(put_path, body);
    reply_send(call, &(struct http_reply){.code = 200, .type = TYPE_TEXT, .body = body});
}

static void run_livez(struct http_call *call, const struct http_state *state)
{
    (void)state;
    answer_text(call, 200, "ok\n");
}

static void run_readyz(struct http_call *call, const struct http_state *state)
{
    struct http *h = call->http;
    bool verbose = http_query_has(call->request, "verbose");

    h->body.size = 0;
    h->ops.put_ready(h->ops.server, verbose, &h->body);
    reply_send(call, &(struct http_reply){
                         .code = state->is_ready ? 200 : 503, .type = TYPE_TEXT, .body = &h->body});
}

static void answer_health(struct http_call *call, bool yes, bool claim)
{
    struct http *h = call->http;

    h->body.size = 0;
    h->ops.put_health(h->ops.server, claim, &h->body);
    reply_send(call,
               &(struct http_reply){.code = yes ? 200 : 503, .type = TYPE_TEXT, .body = &h->body});
}

static void run_health_leader(struct http_call *call, const struct http_state *state)
{
    answer_health(call, state->is_leader, state->is_leader);
}

static void run_health_follower(struct http_call *call, const struct http_state *state)
{
    answer_health(call, state->is_follower && state->is_ready, false);
}

/* Does the text name the state with this etag? It may be W/"b24f..." (proxies that compress
 * change it to this), "b24f..." or only the digits, with blanks around it. */
static bool is_etag(const char *text, size_t size, uint64_t etag)
{
    static const struct {
        size_t from, size;
    } forms[] = {{0, 20}, {2, 18}, {3, 16}};
    char weak[24];

    (void)snprintf(weak, sizeof weak, "W/\"%016" PRIx64 "\"", etag);
    for (; size && strchr(" \t", text[0]); text++, size--) {
    }
    for (; size && strchr(" \t", text[size - 1]); size--) {
    }
    for (size_t i = 0; i < sizeof forms / sizeof forms[0]; i++) {
        if (size == forms[i].size && strncasecmp(text, weak + forms[i].from, size) == 0) {
            return true;
        }
    }
    return size == 1 && text[0] == '*';
}

/* `tags` is a list as in If-None-Match. */
static bool has_etag(const char *tags, uint64_t etag)
{
    size_t size = strcspn(tags, ",");

    while (!is_etag(tags, size, etag)) {
        if (!tags[size]) {
            return false;
        }
        tags += size + 1;
        size = strcspn(tags, ",");
    }
    return true;
}

struct wish {      /* of a request to /v1/leader */
    bool is_known; /* the client knows this state */
    uint64_t wait_ms;
};

/* These two return NULL, or what is wrong with the request. */
static const char *parse_wait(const char *text, uint64_t *ms)
{
    if (units_parse_duration(text, ms)) {
        return "wait: a time with a unit, as in wait=30s or wait=500ms";
    }
    return *ms > HTTP_WAIT_MAX_MS ? "wait: at most 10m; then ask again" : NULL;
}

static const char *parse_wish(const struct http_call *call, uint64_t etag, struct wish *out)
{
    const char *tags = http_header(call->request, "If-None-Match");
    const char *rest = http_query(call->request);
    const char *wrong = NULL;
    struct buf name = BUF_INIT;
    struct buf value = BUF_INIT;

    out->is_known = tags && has_etag(tags, etag);
    for (const char *pair = rest; !wrong && http_query_next(&rest, &name, &value); pair = rest) {
        if (name.size == 0 || !memchr(pair, '=', (size_t)(rest - pair))) {
            wrong = "the query is invalid: write name=value, with & between them";
        } else if (strcasecmp(buf_str(&name), "after") == 0) {
            out->is_known = has_etag(buf_str(&value), etag);
        } else if (strcasecmp(buf_str(&name), "wait") == 0) {
            wrong = parse_wait(buf_str(&value), &out->wait_ms);
        }
    }
    buf_done(&name);
    buf_done(&value);
    return wrong;
}

static void run_leader(struct http_call *call, const struct http_state *state)
{
    struct wish wish = {.is_known = false};
    const char *wrong = parse_wish(call, state->etag, &wish);

    if (wrong) {
        reply_error(call, 400, "invalid", wrong);
    } else if (!wish.is_known) {
        reply_leader(call, state);
    } else if (wish.wait_ms == 0) {
        reply_send(call, &(struct http_reply){.code = 304, .etag = state->etag});
    } else {
        watchers_wait(call, state->etag, wish.wait_ms);
    }
}

static void run_watch(struct http_call *call, const struct http_state *state)
{
    bool is_ndjson = http_accepts(call->request, HTTP_TYPE_NDJSON);

    if (http_query_has(call->request, "overview")) {
        watchers_view(call, is_ndjson);
    } else {
        watchers_stream(call, is_ndjson, state);
    }
}

static void answer_json(struct http_call *call, void (*put)(void *server, struct buf *out))
{
    struct http *h = call->http;

    h->body.size = 0;
    put(h->ops.server, &h->body);
    buf_put_u8(&h->body, '\n');
    reply_send(call, &(struct http_reply){.code = 200, .type = HTTP_TYPE_JSON, .body = &h->body});
}

static void run_overview(struct http_call *call, const struct http_state *state)
{
    (void)state;
    answer_json(call, call->http->ops.put_overview);
}

static void run_history(struct http_call *call, const struct http_state *state)
{
    (void)state;
    answer_json(call, call->http->ops.put_history);
}

static void ask(struct http_call *call, void (*op)(void *server, struct http_call *call))
{
    struct http *h = call->http;

    TAILQ_INSERT_TAIL(&h->asked, call, link);
    op(h->ops.server, call);
}

static void run_status(struct http_call *call, const struct http_state *state)
{
    (void)state;
    ask(call, call->http->ops.status);
}

static void run_members(struct http_call *call, const struct http_state *state)
{
    (void)state;
    ask(call, call->http->ops.members);
}

void http_answer(struct http_call *call, const void *json, size_t json_size)
{
    struct http *h = call->http;

    TAILQ_REMOVE(&h->asked, call, link);
    h->body.size = 0;
    buf_put(&h->body, json, json_size);
    buf_put_u8(&h->body, '\n');
    reply_send(call, &(struct http_reply){.code = 200, .type = HTTP_TYPE_JSON, .body = &h->body});
}

static void run_metrics(struct http_call *call, const struct http_state *state)
{
    struct http *h = call->http;

    (void)state;
    h->body.size = 0;
    h->ops.put_metrics(h->ops.server, &h->body);
    reply_send(call, &(struct http_reply){.code = 200, .type = TYPE_METRICS, .body = &h->body});
}

/* The table of paths. The manual has the same order. */
/* clang-format off */
static const struct http_route routes[] = {
    {"/", run_index,
     "200 and this list, when the event loop answers. A browser (`Accept: text/html`) gets a "
     "page that shows the cluster."},
    {"/livez", run_livez,
     "200 when the event loop answers."},
    {"/readyz", run_readyz,
     "200 when this node is a member and was not removed, has heard from a leader recently, and "
     "its disk works; otherwise 503, and the first line says why. With `?verbose` one line for "
     "each check."},
    {"/health/leader", run_health_leader,
     "200 while this node may act as leader, otherwise 503."},
    {"/leader", run_health_leader,
     "The same as /health/leader."},
    {"/primary", run_health_leader,
     "The same as /health/leader."},
    {"/health/follower", run_health_follower,
     "200 while this node is a follower and ready, otherwise 503."},
    {"/replica", run_health_follower,
     "The same as /health/follower."},
    {"/v1/leader", run_leader,
     "The leader, and whether this node may act as leader, for how long and with which fence, as "
     "JSON. 503 with the same body when no leader is known. With `?wait=30s&after=ETAG` it waits "
     "until the state differs from that of ETAG, and answers 304 if the time ends first."},
    {"/v1/watch", run_watch,
     "The same now and at each change, as Server-Sent Events, with a heartbeat three times per "
     "lease; lines of JSON with `Accept: application/x-ndjson`. 503 above max_watchers. With "
     "`?overview` it sends /v1/overview instead, at least once a second."},
    {"/v1/status", run_status,
     "What `raftctl status --json` shows."},
    {"/v1/members", run_members,
     "What `raftctl members --json` shows."},
    {"/v1/overview", run_overview,
     "What the page and `raftctl top` show, as JSON. It never has a claim."},
    {"/v1/history", run_history,
     "The last changes of leadership that this node saw, with their reasons, as JSON."},
    {"/metrics", run_metrics,
     "Metrics as text for Prometheus, listed below."},
};
/* clang-format on */

enum { ROUTES_COUNT = sizeof routes / sizeof routes[0] };

void http_each_path(http_path_cb *cb, void *arg)
{
    for (size_t i = 0; i < ROUTES_COUNT; i++) {
        cb(arg, routes[i].path, routes[i].help);
    }
}

/* ---- Requests ---- */

static const struct http_route *find(const char *path)
{
    if (strcmp(path, "*") == 0) { /* `OPTIONS *` asks about the server as a whole */
        path = "/";
    }
    for (size_t i = 0; i < ROUTES_COUNT; i++) {
        if (strcmp(routes[i].path, path) == 0) {
            return &routes[i];
        }
    }
    return NULL;
}

static void refuse_path(struct http_call *call)
{
    char text[512] = "there is no such path (keys and locks are on the [api] port); there are";
    size_t used = strlen(text);

    for (size_t i = 0; i < ROUTES_COUNT; i++) {
        used += (size_t)snprintf(text + used, sizeof text - used, "%s %s", i ? "," : "",
                                 routes[i].path);
    }
    reply_error(call, 404, "not_found", text);
}

void routes_run(struct http_call *call, const struct http_state *state)
{
    if (http_is_gone(call->request)) {
        reply_cut(call);
        return;
    }
    const struct http_route *route = find(http_path(call->request));
    enum http_method method = http_method(call->request);
    if (!route) {
        refuse_path(call);
    } else if (method >= HTTP_POST || method == HTTP_OTHER) {
        reply_error(call, 405, "invalid", "this is read-only: GET, HEAD, OPTIONS");
    } else {
        route->run(call, state);
    }
}
