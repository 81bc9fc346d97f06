/* The table of paths. */
#include "base/check.h"
#include "base/units.h"
#include "ports/monitor/internal.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#define TYPE_HTML "text/html; charset=utf-8"
#define LOCK_PATH "/health/lock"

struct monitor_route {
    const char *path;
    void (*run)(struct monitor *m, struct monitor_call *call); /* `m->body` is empty */

    /* The remaining fields are only documentation, as in struct http_operation. */
    const char *id, *help;
    const struct http_outcome *outcomes;
    const struct http_parameter *parameters; /* may be NULL */
};

/* ---- Answers ---- */

/* Returns true if the query has the parameter `flag`, unless its value means no. Generated clients
 * write `verbose=false`. */
static bool has_flag(const struct monitor_call *call, const char *flag)
{
    const char *rest = http_query(call->request);
    struct buf name = BUF_INIT, value = BUF_INIT;
    bool is_set = false;

    while (!is_set && http_query_next(&rest, &name, &value)) {
        is_set = strcmp(buf_str(&name), flag) == 0 &&
                 (units_parse_yes_no(buf_str(&value), &is_set) || is_set);
    }
    buf_done(&name);
    buf_done(&value);
    return is_set;
}

static void put_paths(struct buf *out)
{
    struct http_operation operation;

    for (size_t i = 0; monitor_operation_at(i, &operation); i++) {
        buf_printf(out, "%s: %s\n", operation.path, operation.help);
    }
}

/* Answers / with the web page for a browser, and otherwise with a list of the paths. That text is
 * for curl, and for health checks without a path. */
static void run_index(struct monitor *m, struct monitor_call *call)
{
    http_put_header(call->request, "Vary", "Accept");
    if (http_accepts(call->request, "text/html")) {
        buf_put_str(&m->body, (const char *)monitor_page);
        http_put_header(call->request, "Content-Security-Policy", monitor_page_policy);
        http_put_header(call->request, "X-Content-Type-Options", "nosniff");
        monitor_reply(call, 200, TYPE_HTML, &m->body);
        return;
    }
    buf_put_str(&m->body, "raftd is running. Its paths:\n\n");
    put_paths(&m->body);
    monitor_reply(call, 200, HTTP_TYPE_TEXT, &m->body);
}

static void run_livez(struct monitor *m, struct monitor_call *call)
{
    buf_put_str(&m->body, "ok\n");
    monitor_reply(call, 200, HTTP_TYPE_TEXT, &m->body);
}

static void run_readyz(struct monitor *m, struct monitor_call *call)
{
    m->ops.put_ready(m->ops.server, has_flag(call, "verbose"), &m->body);
    monitor_reply(call, m->state.is_ready ? 200 : 503, HTTP_TYPE_TEXT, &m->body);
}

static void run_health_leader(struct monitor *m, struct monitor_call *call)
{
    m->ops.put_health(m->ops.server, m->state.is_leader, &m->body);
    monitor_reply(call, m->state.is_leader ? 200 : 503, HTTP_TYPE_TEXT, &m->body);
}

static void run_health_follower(struct monitor *m, struct monitor_call *call)
{
    m->ops.put_health(m->ops.server, false, &m->body);
    monitor_reply(call, m->state.is_follower && m->state.is_ready ? 200 : 503, HTTP_TYPE_TEXT,
                  &m->body);
}

static void run_health_lock(struct monitor *m, struct monitor_call *call)
{
    const char *rest = http_path(call->request) + strlen(LOCK_PATH);

    http_unescape(rest + (*rest == '/'), &m->body);
    if (m->body.size == 0 || m->body.size > MONITOR_NAME_MAX || http_has_fragment(call->request)) {
        monitor_reply_error(call, 400, -RD_EINVALID,
                            "write " LOCK_PATH "/NAME: the name of a lock has 1 to 463 bytes, with "
                            "%23 for # and %3F for ?");
    } else if (m->checks == MONITOR_CHECKS_MAX) {
        m->refused++;
        m->body.size = 0;
        buf_printf(&m->body, "%d checks of locks wait on this node, the limit\n",
                   MONITOR_CHECKS_MAX);
        monitor_reply(call, 503, HTTP_TYPE_TEXT, &m->body);
    } else {
        call->lock = blob_copy(m->body.data, m->body.size);
        m->checks++;
        TAILQ_INSERT_TAIL(&m->pending, call, link);
        m->ops.check_lock(m->ops.server, call);
    }
}

const struct blob *monitor_lock_name(const struct monitor_call *call)
{
    return call->lock;
}

void monitor_answer_lock(struct monitor_call *call, bool is_held_here, const char *line)
{
    struct monitor *m = call->monitor;

    TAILQ_REMOVE(&m->pending, call, link);
    m->body.size = 0;
    buf_printf(&m->body, "%s\n", line);
    monitor_reply(call, is_held_here ? 200 : 503, HTTP_TYPE_TEXT, &m->body);
}

/* Returns true if the request may announce an application: it has to come from this host, and
 * neither from a browser nor from a proxy, which act for a page or a client that may be
 * anywhere. */
static bool may_announce(const struct http_request *r)
{
    static const char *const of_proxies[] = {"Forwarded",         "Via",
                                             "X-Forwarded-For",   "X-Forwarded-Host",
                                             "X-Forwarded-Proto", "X-Real-IP"};

    for (size_t i = 0; i < sizeof of_proxies / sizeof *of_proxies; i++) {
        if (http_header(r, of_proxies[i])) {
            return false;
        }
    }
    return http_is_local(r) && !http_is_from_browser(r, true);
}

static void run_watch(struct monitor *m, struct monitor_call *call)
{
    const bool is_application = has_flag(call, "application");

    call->is_ndjson = http_accepts(call->request, HTTP_TYPE_NDJSON);
    if (has_flag(call, "overview")) {
        monitor_watchers_view(m, call);
    } else if (is_application && !may_announce(call->request)) {
        monitor_reply_error(call, 403, -RD_EPERMISSION,
                            "only a sidecar on this host can announce an application: connect "
                            "through loopback or a Unix socket, without the headers of a browser "
                            "or a proxy, or leave out ?application");
    } else {
        monitor_watchers_stream(m, call, is_application);
    }
}

static void run_overview(struct monitor *m, struct monitor_call *call)
{
    m->ops.put_overview(m->ops.server, &m->body);
    monitor_reply_json(call, 200);
}

static void run_history(struct monitor *m, struct monitor_call *call)
{
    const char *rest = http_query(call->request);
    struct buf key = BUF_INIT, name = BUF_INIT;
    bool has_lock = false;

    while (!has_lock && http_query_next(&rest, &key, &name)) {
        has_lock = strcasecmp(buf_str(&key), "lock") == 0;
    }
    if (!has_lock) {
        m->ops.put_history(m->ops.server, &m->body);
        monitor_reply_json(call, 200);
    } else if (name.size == 0) {
        monitor_reply_error(call, 400, -RD_EINVALID, "lock: the name of a lock, as in lock=mail");
    } else if (m->ops.put_lock_history(m->ops.server, cursor_over(name.data, name.size),
                                       &m->body)) {
        monitor_reply_json(call, 200);
    } else {
        monitor_reply_error(call, 403, -RD_EPERMISSION,
                            "this port shows no locks: see show_locks in [http]");
    }
    buf_done(&key);
    buf_done(&name);
}

static void run_status(struct monitor *m, struct monitor_call *call)
{
    TAILQ_INSERT_TAIL(&m->pending, call, link);
    m->ops.status(m->ops.server, call);
}

static void run_members(struct monitor *m, struct monitor_call *call)
{
    TAILQ_INSERT_TAIL(&m->pending, call, link);
    m->ops.members(m->ops.server, call);
}

void monitor_answer(struct monitor_call *call, const void *json, size_t json_size)
{
    struct monitor *m = call->monitor;

    TAILQ_REMOVE(&m->pending, call, link);
    m->body.size = 0;
    buf_put(&m->body, json, json_size);
    monitor_reply_json(call, 200);
}

static void run_metrics(struct monitor *m, struct monitor_call *call)
{
    m->ops.put_metrics(m->ops.server, &m->body);
    monitor_reply(call, 200, HTTP_TYPE_METRICS, &m->body);
}

static void run_document(struct monitor *m, struct monitor_call *call)
{
    buf_put(&m->body, m->config.document.data, m->config.document.left);
    monitor_reply(call, 200, HTTP_TYPE_JSON, &m->body);
}

/* ---- The table of paths. The manual has the same order ---- */

/* clang-format off */
#define OUTCOMES(...) (const struct http_outcome[]){__VA_ARGS__, {0}}
#define PARAMETERS(...) (const struct http_parameter[]){__VA_ARGS__, {0}}
#define SUCCESS(forms) {200, forms, .help = "The request has succeeded."}
#define PASSES {200, "text/plain", .help = "The check passes."}
#define FAILS {503, "text/plain", .help = "The check fails. The first line says why."}
#define INVALID {400, "Refusal", .help = "`invalid`: A parameter is wrong."}

static const struct http_outcome of_a_check[] = {PASSES, FAILS, {0}};

static const struct monitor_route routes[] = {
    {"/", run_index, "getIndex",
     "200 and this list, when the event loop answers. A browser (`Accept: text/html`) gets a "
     "page that shows the cluster.",
     OUTCOMES(SUCCESS("text/plain text/html")), NULL},
    {"/livez", run_livez, "checkLive",
     "200 when the event loop answers.", OUTCOMES(PASSES), NULL},
    {"/readyz", run_readyz, "checkReady",
     "200 when this node is ready, otherwise 503, and the first line says why. A ready node is a "
     "member, has heard from a leader recently, reaches it and keeps up with it, and its disk "
     "works. A "
     "majority of the voters has to be able to store a write.",
     of_a_check,
     PARAMETERS({"verbose", HTTP_FLAG, .help = "The answer has one line for each check."})},
    {"/health/leader", run_health_leader, "checkLeader",
     "200 while this node may act as leader, otherwise 503.", of_a_check, NULL},
    {"/leader", run_health_leader, "checkLeaderAlias",
     "The same as /health/leader.", of_a_check, NULL},
    {"/primary", run_health_leader, "checkPrimary",
     "The same as /health/leader.", of_a_check, NULL},
    {"/health/follower", run_health_follower, "checkFollower",
     "200 while this node is a follower and ready, otherwise 503.", of_a_check, NULL},
    {"/replica", run_health_follower, "checkReplica",
     "The same as /health/follower.", of_a_check, NULL},
    {LOCK_PATH "/NAME", run_health_lock, "checkLock",
     "200 while the holder of the lock NAME holds it through this node, and is not stopping, "
     "stuck, evicted, or down in a pause. Otherwise 503, and one line says why. A node that "
     "cannot confirm its state with the leader answers 503 within 1.2 s.",
     OUTCOMES(PASSES, INVALID, FAILS),
     PARAMETERS({"name", HTTP_STRING,
                 "The name of the lock: 1 to 463 bytes. A slash may be written as / or as %2F.",
                 HTTP_IN_PATH, true})},
    {"/v1/leader", monitor_poll_run, "getLeader",
     "The leader, and whether this node may act as leader, for how long and with which fence. "
     "503 with the same body when no leader is known. With `?wait=30s&after=ETAG` it waits "
     "until the state differs from that of ETAG, and answers 304 if the time ends first.",
     OUTCOMES(SUCCESS("Leadership"), {304, "", .help = "The state is still that of the etag."}, INVALID,
              {503, "Leadership Refusal",
               .help = "No leader is known. Or `too_large`: max_watchers clients wait or stream."}),
     PARAMETERS({"after", HTTP_STRING, .help = "The etag of the state that the client has. With the etag of another member, only the leader and the term are compared. An empty value gets an answer at once."},
                {"wait", HTTP_STRING,
                 .help = "How long the request waits for another state: a time with a unit, as in 30s, "
                         "of at most 10m. It needs `after`. The default is 0s."},
                {"If-None-Match", HTTP_STRING, "The same as `after`.", HTTP_IN_HEADER, false})},
    {"/v1/watch", run_watch, "watchLeader",
     "The state of /v1/leader now and at each change, with a heartbeat three times per lease. It has "
     "Server-Sent Events, or lines of JSON with `Accept: application/x-ndjson`. 503 above max_watchers.",
     OUTCOMES({200, "", "The stream has begun.", "Leadership Overview Beat"},
              INVALID,
              {403, "Refusal",
               .help = "`permission_denied`: `application` from another host, a browser or a proxy."},
              {503, "Refusal",
               .help = "`too_large`: max_watchers clients wait or stream, or this member has too many "
                       "names of applications."}),
     PARAMETERS({"overview", HTTP_FLAG,
                 .help = "The stream has /v1/overview instead, at least once a second."},
                {"application", HTTP_FLAG,
                 .help = "The client is the application on this host, for as long as the stream is "
                         "open. The leadership follows it. Only from loopback or a Unix socket."},
                {"name", HTTP_STRING,
                 .help = "With `application`: its name, which is the same on each host."})},
    {"/v1/status", run_status, "getStatus",
     "What `raftctl status --json` shows.", OUTCOMES(SUCCESS("Status")), NULL},
    {"/v1/members", run_members, "getMembers",
     "What `raftctl members --json` shows.", OUTCOMES(SUCCESS("MemberList")), NULL},
    {"/v1/overview", run_overview, "getOverview",
     "What the page and `raftctl top` show. The node answers immediately, also without a quorum, and "
     "never with a claim.",
     OUTCOMES(SUCCESS("Overview")), NULL},
    {"/v1/history", run_history, "getHistory",
     "The last changes of leadership that this node saw, with its problems and the orders.",
     OUTCOMES(SUCCESS("LeaderHistory LockHistory"), INVALID,
              {403, "Refusal", .help = "`permission_denied`: show_locks is no."}),
     PARAMETERS({"lock", HTTP_STRING,
                 .help = "The answer has the changes of this lock's holder instead; 403 if show_locks is no."})},
    {HTTP_DOCUMENT_PATH, run_document, "getOpenApi",
     "Describes these paths in OpenAPI 3.0.", OUTCOMES(SUCCESS("Document")), NULL},
    {"/metrics", run_metrics, "getMetrics",
     "Metrics as text for Prometheus. raftd-http(7) lists them.", OUTCOMES(SUCCESS("text/plain")), NULL},
};
/* clang-format on */

enum { ROUTES_COUNT = sizeof routes / sizeof routes[0] };

bool monitor_operation_at(size_t index, struct http_operation *out)
{
    if (index >= ROUTES_COUNT) {
        return false;
    }
    const struct monitor_route *route = &routes[index];
    *out = (struct http_operation){.verb = "GET",
                                   .id = route->id,
                                   .help = route->help,
                                   .has_etag = route->run == monitor_poll_run};
    (void)snprintf(out->path, sizeof out->path, "%s", route->path);
    for (size_t i = 0; route->parameters && route->parameters[i].name; i++) {
        rd_assert(i < HTTP_PARAMETERS_MAX);
        out->parameters[i] = route->parameters[i];
    }
    for (size_t i = 0; route->outcomes[i].status; i++) {
        rd_assert(i < HTTP_OUTCOMES_MAX);
        out->outcomes[i] = route->outcomes[i];
    }
    return true;
}

/* ---- Requests ---- */

static const struct monitor_route *find(const char *path)
{
    if (strcmp(path, "*") == 0) { /* `OPTIONS *` asks about the server as a whole */
        path = "/";
    } else if (strcmp(path, LOCK_PATH) == 0 ||
               strncmp(path, LOCK_PATH "/", sizeof LOCK_PATH) == 0) {
        path = LOCK_PATH "/NAME";
    }
    for (size_t i = 0; i < ROUTES_COUNT; i++) {
        if (strcmp(routes[i].path, path) == 0) {
            return &routes[i];
        }
    }
    return NULL;
}

static void refuse_path(struct monitor_call *call)
{
    char text[512] = "there is no such path (keys and locks are on the [api] port); there are";
    size_t used = strlen(text);

    for (size_t i = 0; i < ROUTES_COUNT; i++) {
        used += (size_t)snprintf(text + used, sizeof text - used, "%s %s", i ? "," : "",
                                 routes[i].path);
    }
    monitor_reply_error(call, 404, -RD_ENOT_FOUND, text);
}

/* Returns true if this path tolerates the parameter ?lock=. Other paths refuse it, because a health
 * check could mistake their answer for one about that lock. */
static bool may_name_lock(const struct monitor_route *route, const char *path)
{
    return route->run == run_history || strcmp(path, "/") == 0 || strcmp(path, "/metrics") == 0 ||
           strcmp(path, "/v1/status") == 0;
}

void monitor_routes_run(struct monitor_call *call)
{
    if (http_is_gone(call->request)) {
        monitor_reply_cut(call);
        return;
    }
    const struct monitor_route *route = find(http_path(call->request));
    enum http_method method = http_method(call->request);
    if (!route) {
        refuse_path(call);
    } else if (method >= HTTP_POST || method == HTTP_OTHER) {
        monitor_reply_error(call, 405, -RD_EINVALID, "this is read-only: GET, HEAD, OPTIONS");
    } else if (!may_name_lock(route, http_path(call->request)) &&
               http_query_has(call->request, "lock")) {
        monitor_reply_error(call, 400, -RD_EINVALID,
                            "this path takes no ?lock=: ask " LOCK_PATH "/NAME whether the lock "
                            "is held through this node");
    } else if (route->run != monitor_poll_run && route->run != run_watch &&
               http_query_has(call->request, "wait")) {
        monitor_reply_error(call, 400, -RD_EINVALID,
                            "this path takes no ?wait=: only /v1/leader waits for a change, and "
                            "/v1/watch reports each one");
    } else {
        call->monitor->body.size = 0;
        route->run(call->monitor, call);
    }
}
