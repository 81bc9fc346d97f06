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
    void (*run)(struct monitor *m, struct monitor_call *call); /* `m->reply_body` is empty */

    /* The remaining fields are only documentation, as in struct http_operation. */
    const char *operation_id, *help;
    const struct http_response_doc *responses;
    const struct http_parameter *parameters; /* may be NULL */
};

/* ---- Answers ---- */

/* Returns true if the query has the parameter `flag`, unless its value means no. Generated clients
 * write `verbose=false`. */
static bool has_query_flag(const struct monitor_call *call, const char *flag)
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

static void put_path_list(struct buf *out)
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
    if (http_accepts_media_type(call->request, "text/html")) {
        buf_put_str(&m->reply_body, (const char *)monitor_page);
        http_put_header(call->request, "Content-Security-Policy", monitor_page_policy);
        http_put_header(call->request, "X-Content-Type-Options", "nosniff");
        monitor_reply(call, 200, TYPE_HTML, &m->reply_body);
        return;
    }
    buf_put_str(&m->reply_body, "raftd is running. Its paths:\n\n");
    put_path_list(&m->reply_body);
    monitor_reply(call, 200, HTTP_TYPE_TEXT, &m->reply_body);
}

static void run_livez(struct monitor *m, struct monitor_call *call)
{
    buf_put_str(&m->reply_body, "ok\n");
    monitor_reply(call, 200, HTTP_TYPE_TEXT, &m->reply_body);
}

static void run_readyz(struct monitor *m, struct monitor_call *call)
{
    m->ops.put_readiness(m->ops.server, has_query_flag(call, "verbose"), &m->reply_body);
    monitor_reply(call, m->leader_state.is_ready ? 200 : 503, HTTP_TYPE_TEXT, &m->reply_body);
}

static void run_health_leader(struct monitor *m, struct monitor_call *call)
{
    m->ops.put_health(m->ops.server, m->leader_state.is_leader, &m->reply_body);
    monitor_reply(call, m->leader_state.is_leader ? 200 : 503, HTTP_TYPE_TEXT, &m->reply_body);
}

static void run_health_follower(struct monitor *m, struct monitor_call *call)
{
    m->ops.put_health(m->ops.server, false, &m->reply_body);
    monitor_reply(call, m->leader_state.is_follower && m->leader_state.is_ready ? 200 : 503,
                  HTTP_TYPE_TEXT, &m->reply_body);
}

static void run_health_lock(struct monitor *m, struct monitor_call *call)
{
    const char *rest = http_path(call->request) + strlen(LOCK_PATH);

    http_unescape(rest + (*rest == '/'), &m->reply_body);
    if (m->reply_body.size == 0 || m->reply_body.size > MONITOR_NAME_MAX ||
        http_has_fragment(call->request)) {
        monitor_reply_error(call, 400, -RD_EINVALID,
                            "write " LOCK_PATH "/NAME: the name of a lock has 1 to 463 bytes, with "
                            "%23 for # and %3F for ?");
    } else if (m->lock_check_count == MONITOR_CHECKS_MAX) {
        m->refused_count++;
        m->reply_body.size = 0;
        buf_printf(&m->reply_body, "%d checks of locks wait on this node, the limit\n",
                   MONITOR_CHECKS_MAX);
        monitor_reply(call, 503, HTTP_TYPE_TEXT, &m->reply_body);
    } else {
        call->lock_name = blob_copy(m->reply_body.data, m->reply_body.size);
        m->lock_check_count++;
        TAILQ_INSERT_TAIL(&m->deferred_calls, call, link);
        m->ops.check_lock(m->ops.server, call);
    }
}

const struct blob *monitor_lock_name(const struct monitor_call *call)
{
    return call->lock_name;
}

void monitor_answer_lock(struct monitor_call *call, bool is_held_here, const char *line)
{
    struct monitor *m = call->monitor;

    TAILQ_REMOVE(&m->deferred_calls, call, link);
    m->reply_body.size = 0;
    buf_printf(&m->reply_body, "%s\n", line);
    monitor_reply(call, is_held_here ? 200 : 503, HTTP_TYPE_TEXT, &m->reply_body);
}

/* Returns true if the request may announce an application: it has to come from this host, and
 * neither from a browser nor from a proxy, which act for a page or a client that may be
 * anywhere. */
static bool may_register_application(const struct http_request *r)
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
    const bool is_application = has_query_flag(call, "application");

    call->is_ndjson = http_accepts_media_type(call->request, HTTP_TYPE_NDJSON);
    if (has_query_flag(call, "overview")) {
        monitor_stream_overview(m, call);
    } else if (is_application && !may_register_application(call->request)) {
        monitor_reply_error(call, 403, -RD_EPERMISSION,
                            "only a sidecar on this host can announce an application: connect "
                            "through loopback or a Unix socket, without the headers of a browser "
                            "or a proxy, or leave out ?application");
    } else {
        monitor_begin_leader_stream(m, call, is_application);
    }
}

static void run_overview(struct monitor *m, struct monitor_call *call)
{
    m->ops.put_overview(m->ops.server, &m->reply_body);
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
        m->ops.put_history(m->ops.server, &m->reply_body);
        monitor_reply_json(call, 200);
    } else if (name.size == 0) {
        monitor_reply_error(call, 400, -RD_EINVALID, "lock: the name of a lock, as in lock=mail");
    } else if (m->ops.put_lock_history(m->ops.server, cursor_over(name.data, name.size),
                                       &m->reply_body)) {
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
    TAILQ_INSERT_TAIL(&m->deferred_calls, call, link);
    m->ops.answer_status(m->ops.server, call);
}

static void run_members(struct monitor *m, struct monitor_call *call)
{
    TAILQ_INSERT_TAIL(&m->deferred_calls, call, link);
    m->ops.answer_members(m->ops.server, call);
}

void monitor_answer(struct monitor_call *call, const void *json, size_t json_size)
{
    struct monitor *m = call->monitor;

    TAILQ_REMOVE(&m->deferred_calls, call, link);
    m->reply_body.size = 0;
    buf_put(&m->reply_body, json, json_size);
    monitor_reply_json(call, 200);
}

static void run_metrics(struct monitor *m, struct monitor_call *call)
{
    m->ops.put_metrics(m->ops.server, &m->reply_body);
    monitor_reply(call, 200, HTTP_TYPE_METRICS, &m->reply_body);
}

static void run_openapi_json(struct monitor *m, struct monitor_call *call)
{
    buf_put(&m->reply_body, m->config.openapi_json.data, m->config.openapi_json.left);
    monitor_reply(call, 200, HTTP_TYPE_JSON, &m->reply_body);
}

/* ---- The table of paths. The manual has the same order ---- */

/* clang-format off */
#define OUTCOMES(...) (const struct http_response_doc[]){__VA_ARGS__, {0}}
#define PARAMETERS(...) (const struct http_parameter[]){__VA_ARGS__, {0}}
#define SUCCESS(forms) {200, forms, .help = "The request has succeeded."}
#define PASSES {200, "text/plain", .help = "The check passes."}
#define FAILS {503, "text/plain", .help = "The check fails. The first line says why."}
#define INVALID {400, "Refusal", .help = "`invalid`: A parameter is wrong."}

static const struct http_response_doc of_a_check[] = {PASSES, FAILS, {0}};

static const struct monitor_route routes[] = {
    {"/", run_index, "getIndex",
     "200 and this list, when the event loop answers. A browser (`Accept: text/html`) gets a "
     "page that shows the cluster.",
     OUTCOMES(SUCCESS("text/plain text/html")), NULL},
    {"/livez", run_livez, "checkLive",
     "200 when the event loop answers.", OUTCOMES(PASSES), NULL},
    {"/readyz", run_readyz, "checkReady",
     "200 when this node is ready, otherwise 503, and the first line says why. A ready node is a "
     "member, has heard from a leader recently, reaches it, has caught up and keeps up with it, "
     "and its disk works. A majority of the voters has to be able to store a write.",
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
    {"/v1/leader", monitor_run_leader_poll, "getLeader",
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
                         "open. The leadership follows it if [cluster] applications lists its "
                         "name. Only from loopback or a Unix socket."},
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
     "The last changes of leadership that this node saw, with its problems and the admin commands.",
     OUTCOMES(SUCCESS("LeaderHistory LockHistory"), INVALID,
              {403, "Refusal", .help = "`permission_denied`: show_locks is no."}),
     PARAMETERS({"lock", HTTP_STRING,
                 .help = "The answer has the changes of this lock's holder instead; 403 if show_locks is no."})},
    {HTTP_DOCUMENT_PATH, run_openapi_json, "getOpenApi",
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
                                   .id = route->operation_id,
                                   .help = route->help,
                                   .has_etag = route->run == monitor_run_leader_poll};
    (void)snprintf(out->path, sizeof out->path, "%s", route->path);
    for (size_t i = 0; route->parameters && route->parameters[i].name; i++) {
        rd_assert(i < HTTP_PARAMETERS_MAX);
        out->parameters[i] = route->parameters[i];
    }
    for (size_t i = 0; route->responses[i].status; i++) {
        rd_assert(i < HTTP_OUTCOMES_MAX);
        out->responses[i] = route->responses[i];
    }
    return true;
}

/* ---- Requests ---- */

static const struct monitor_route *find_route(const char *path)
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

static void refuse_unknown_path(struct monitor_call *call)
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
static bool accepts_lock_parameter(const struct monitor_route *route, const char *path)
{
    return route->run == run_history || strcmp(path, "/") == 0 || strcmp(path, "/metrics") == 0 ||
           strcmp(path, "/v1/status") == 0;
}

void monitor_route_request(struct monitor_call *call)
{
    if (http_client_is_gone(call->request)) {
        monitor_abort_call(call);
        return;
    }
    const struct monitor_route *route = find_route(http_path(call->request));
    enum http_method method = http_method(call->request);
    if (!route) {
        refuse_unknown_path(call);
    } else if (method >= HTTP_POST || method == HTTP_OTHER) {
        monitor_reply_error(call, 405, -RD_EINVALID, "this is read-only: GET, HEAD, OPTIONS");
    } else if (!accepts_lock_parameter(route, http_path(call->request)) &&
               http_query_has(call->request, "lock")) {
        monitor_reply_error(call, 400, -RD_EINVALID,
                            "this path takes no ?lock=: ask " LOCK_PATH "/NAME whether the lock "
                            "is held through this node");
    } else if (route->run != monitor_run_leader_poll && route->run != run_watch &&
               http_query_has(call->request, "wait")) {
        monitor_reply_error(call, 400, -RD_EINVALID,
                            "this path takes no ?wait=: only /v1/leader waits for a change, and "
                            "/v1/watch reports each one");
    } else {
        call->monitor->reply_body.size = 0;
        route->run(call->monitor, call);
    }
}
