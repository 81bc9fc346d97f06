#include "ports/api/api.h"

#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/log.h"
#include "base/minmax.h"
#include "core/call/calls.h"
#include "ports/api/exchange.h"
#include "ports/api/grpc.h"

/* A large body or answer needs hundreds of turns, and would miss its time limit if all of them were
 * long. So while it makes progress, normal calls pause for as long as their last turn took. */
enum { REST_MAX_MS = 100, LEVEL_RETRY_MS = 100 };
enum { CONNECTIONS_SPARE = 1024, OVERFLOW_MAX = 1024 }; /* in addition to max_streams */
enum { WATCHES_PER_STREAM = 4, WATCHES_MIN = 10000 };

struct api {
    struct exchange_shared exchange_shared;
    struct exchanges new_requests[LANES]; /* requests that wait for their turn */
    struct api_stats stats;
    struct client_limit limits[LIMITS];
    uint64_t descriptor_budget; /* the descriptors that are not reserved for overflow connections */
    struct grpc *grpc;
    struct etcd_context etcd;
    mono_ms pause_normal_calls_until;
    mono_ms
        next_level_raise_at; /* UINT64_MAX while the level is being raised, or if it need not be */
    int level_raise_result;  /* the result of the last attempt to raise the level */
};

/* ---- The port keeps trying to raise the cluster to level 2, even without a client ---- */

static void reply_level_reached(struct call *call)
{
    call_reply(call, NULL);
}

static void on_level_raise_ended(void *api, const void *answer, const struct call_error *error)
{
    struct api *a = api;

    (void)answer;
    if (!error) {
        return;
    }
    if (error->code == -RD_ENOT_READY && a->level_raise_result != error->code) {
        log_warning("api", "clients get \"not capable\" until the cluster is at level 2",
                    LOG_STR("why", error->why));
    }
    a->level_raise_result = error->code;
    a->next_level_raise_at = a->exchange_shared.calls->now +
                             (error->code == -RD_ENOT_READY ? CALL_RETRY_MS : LEVEL_RETRY_MS);
}

static void on_level_raise_aborted(void *api, const struct call_error *why)
{
    (void)api;
    (void)why;
}

static void raise_cluster_level(struct api *a)
{
    static const struct method method = {reply_level_reached, CALL_UNCOUNTED, METHOD_LEVEL_2};
    static const struct call_transport sink = {.end_call = on_level_raise_ended,
                                               .abort_call = on_level_raise_aborted};

    a->next_level_raise_at = UINT64_MAX;
    if (!a->exchange_shared.frontend->is_draining) {
        calls_start_call(call_new(a->exchange_shared.frontend, &method, &sink, a));
    }
}

/* ---- Users ---- */

static struct http_conn *http_conn_of_call(const struct call *call)
{
    return call->is_duplex ? grpc_conn_of(call->client)
                           : http_conn_of(((const struct exchange *)call->client)->request);
}

static enum etcd_failure log_in(void *api, const struct call *call, const char *name,
                                const char *secret, struct buf *token)
{
    const struct api *a = api;
    const struct users *users = a->exchange_shared.users;
    const struct uuid cluster = calls_cluster(a->exchange_shared.calls);

    if (!users) {
        return ETCD_NO_AUTH;
    }
    const struct user *user = users_log_in(users, name, secret);
    if (!user) {
        http_log_wrong_secret(http_conn_of_call(call), users_loggable_name(users, name));
        return ETCD_WRONG_SECRET;
    }
    users_put_token(user, &cluster, token);
    return ETCD_OK;
}

static const struct user *find_unchanged_user(const void *users, const struct user *user)
{
    return users_find_same(users, user);
}

bool api_set_users(struct api *a, struct users *users)
{
    bool is_same = users_equal(users, a->exchange_shared.users);

    calls_replace_users(a->exchange_shared.calls, find_unchanged_user, users);
    users_free(a->exchange_shared.users);
    a->exchange_shared.users = users;
    a->etcd.has_users = users;
    a->exchange_shared.frontend->users =
        users_all(users, &a->exchange_shared.frontend->users_count);
    return !is_same;
}

/* ---- Requests ---- */

static void *on_request(void *api, struct http_request *request)
{
    struct api *a = api;
    struct exchange *x = exchange_new(&a->exchange_shared, request);
    enum call_priority_lane lane = gateway_route(x);

    TAILQ_INSERT_TAIL(&a->new_requests[lane], x, link);
    return x;
}

static void on_client_gone(void *exchange)
{
    struct exchange *x = exchange;

    if (x->call) {
        calls_mark_client_left(x->call);
    } else if (x->has_call_ended) {
        exchange_abort(x, NULL);
    }
}

static struct exchange *pop_first_exchange(struct exchanges *list)
{
    struct exchange *x = TAILQ_FIRST(list);

    TAILQ_REMOVE(list, x, link);
    return x;
}

/* ---- Limits ---- */

static const char raise_streams[] = "raise [api] max_streams";

static void limit_connections(struct api *a, uint64_t sockets)
{
    struct client_limit *limit = &a->limits[LIMIT_CONNECTIONS];
    const uint64_t wanted = a->limits[LIMIT_STREAMS].value + CONNECTIONS_SPARE;

    limit->value = min_u64(wanted, sockets);
    limit->advice = wanted <= sockets ? raise_streams : CLIENT_LIMIT_DESCRIPTORS;
}

/* Sets up the port's limits from its configuration. Returns the maximum number of overflow
 * connections. */
static uint32_t set_limits(struct api *a, const struct api_config *port)
{
    struct client_limit *limits = a->limits;
    const uint64_t sockets = client_limit_usable_fds(port->open_files_limit);
    const uint32_t overflow = (uint32_t)min_u64(sockets / 8, OVERFLOW_MAX);

    limits[LIMIT_CONNECTIONS].name = "connections";
    limits[LIMIT_STREAMS] = (struct client_limit){"streams", raise_streams, port->streams_max, 0};
    limits[LIMIT_WATCHES] = (struct client_limit){"watches", raise_streams,
                                                  a->exchange_shared.frontend->watch_slots.max, 0};
    limits[LIMIT_MEMORY] = (struct client_limit){
        "memory", "find the clients that send or leave unread so much", HTTP_MEMORY_MAX, 0};
    a->descriptor_budget = sockets - overflow;
    limit_connections(a, a->descriptor_budget);
    return overflow;
}

void api_set_descriptors_used_elsewhere(struct api *a, uint64_t count)
{
    limit_connections(a, a->descriptor_budget - min_u64(count, a->descriptor_budget / 8 * 7));
    http_server_set_max_conns(a->exchange_shared.server,
                              (uint32_t)a->limits[LIMIT_CONNECTIONS].value);
}

/* Records which limits were reached in this turn, so that the operator learns of them. Clients of
 * gRPC retry, and often report nothing. */
static void record_reached_limits(struct api *a)
{
    struct frontend *port = a->exchange_shared.frontend;
    const mono_ms now = port->calls->now;

    port->has_reached_limit[LIMIT_CONNECTIONS] |= http_server_is_full(a->exchange_shared.server);
    port->has_reached_limit[LIMIT_MEMORY] =
        http_server_lacks_memory(a->exchange_shared.server) || grpc_lacks_memory(a->grpc);
    http_server_expect_failover(a->exchange_shared.server,
                                port->has_reached_limit[LIMIT_CONNECTIONS] &&
                                    node_has_link_down(port->calls->config.node));
    for (enum frontend_limit i = 0; i < LIMITS; i++) {
        if (port->has_reached_limit[i]) {
            client_limit_record_reached(&a->limits[i], "api", now);
        }
        port->has_reached_limit[i] = false;
    }
}

const struct client_limit *api_limits(const struct api *a)
{
    return a->limits;
}

/* ---- Opening and closing ---- */

/* Returns -RD_ECONFIG, after logging the reason, if other hosts can reach a port that is meant to
 * be local. The configuration was checked, but only the open socket shows which address a host name
 * or systemd has produced. */
static int check_not_exposed(const struct api *a, const struct api_config *config)
{
    if (config->allows_remote_hosts || http_server_is_local(a->exchange_shared.server)) {
        return 0;
    }
    log_error("api", "cannot start: other hosts could write through a socket of the [api] port",
              LOG_STR("do", "listen on loopback, or set users, client_ca or open = yes in [api]"));
    return -RD_ECONFIG;
}

static int open_server(struct api *a, struct event_base *base, const struct api_config *port)
{
    const uint32_t overflow = set_limits(a, port);
    const struct http_server_config config = {
        .listen = port->listen,
        .connections_max = (uint32_t)a->limits[LIMIT_CONNECTIONS].value,
        .overflow_max = overflow,
        .body_max = GATEWAY_BODY_MAX,
        /* a LavinMQ that stops sends its revocation once, on an idle connection */
        .idle_ms = UINT32_MAX,
        .tls = port->tls,
        .accepted_host_names = port->accepted_host_names,
        .client_filter = port->client_filter,
        .callback_arg = a,
        .http2 = &grpc_handler,
        .http2_arg = a->grpc,
        .on_request = on_request,
        .on_client_gone = on_client_gone,
        .put_refusal = gateway_put_refusal};
    int code = http_server_open(base, &config, &a->exchange_shared.server);

    return code ? code : check_not_exposed(a, port);
}

int api_open(struct event_base *base, struct call_engine *calls, const struct api_config *config,
             struct api **out)
{
    struct api *a = mem_alloc(sizeof *a);
    const struct frontend frontend = {
        .long_call_slots.max = config->streams_max,
        .watch_slots.max = max_u32(WATCHES_PER_STREAM * config->streams_max, WATCHES_MIN),
        .limit_error_text = "too many streams are open: try again, or raise [api] max_streams",
        .context = &a->etcd};

    *a = (struct api){.exchange_shared = {.calls = calls,
                                          .frontend = calls_add_frontend(calls, &frontend),
                                          .users = config->users,
                                          .lease_owners = config->lease_owners,
                                          .stats = &a->stats,
                                          .openapi_json = config->openapi_json,
                                          .health_callbacks = config->health_callbacks},
                      .etcd = {.compacted_revision = -1,
                               .has_users = config->users,
                               .log_in = log_in,
                               .log_in_arg = a},
                      .next_level_raise_at =
                          config->listen.count || config->listen.fds_count ? 0 : UINT64_MAX};
    TAILQ_INIT(&a->exchange_shared.with_backlog);
    for (enum call_priority_lane lane = 0; lane < LANES; lane++) {
        TAILQ_INIT(&a->new_requests[lane]);
    }
    if (config->users) {
        a->exchange_shared.frontend->users =
            users_all(config->users, &a->exchange_shared.frontend->users_count);
    }
    a->grpc = grpc_open(&(struct grpc_config){a->exchange_shared.frontend, config->lease_owners,
                                              &a->exchange_shared.users, &a->stats});
    int code = open_server(a, base, config);
    if (code) {
        api_close(a);
        return code;
    }
    *out = a;
    return 0;
}

void api_close(struct api *a)
{
    if (!a) {
        return;
    }
    for (enum call_priority_lane lane = 0; lane < LANES; lane++) {
        while (!TAILQ_EMPTY(&a->new_requests[lane])) {
            exchange_abort(pop_first_exchange(&a->new_requests[lane]), NULL);
        }
    }
    while (!TAILQ_EMPTY(&a->exchange_shared.with_backlog)) {
        exchange_abort(TAILQ_FIRST(&a->exchange_shared.with_backlog), NULL);
    }
    http_server_close(a->exchange_shared.server);
    mem_cache_done(&a->exchange_shared.exchange_memory_cache);
    buf_done(&a->exchange_shared.reply_body);
    users_free(a->exchange_shared.users);
    grpc_close(a->grpc);
    mem_free(a);
}

void api_accept_client(struct api *a, int fd, bool is_allowed)
{
    http_server_accept(a->exchange_shared.server, fd, is_allowed);
}

void api_set_tls(struct api *a, struct tls_context *tls)
{
    http_server_set_tls(a->exchange_shared.server, tls);
}

void api_drain(struct api *a)
{
    calls_begin_shutdown(a->exchange_shared.frontend);
    grpc_check_all_sessions(a->grpc);
    http_server_drain(a->exchange_shared.server);
}

bool api_is_drained(const struct api *a)
{
    return http_server_is_drained(a->exchange_shared.server);
}

/* ---- The turn ---- */

void api_take_requests(struct api *a)
{
    mono_ms now = a->exchange_shared.calls->now;

    a->exchange_shared.frontend->runs_only_urgent =
        now < a->pause_normal_calls_until &&
        http_server_has_big_transfer(a->exchange_shared.server);
    if (now >= a->next_level_raise_at) {
        raise_cluster_level(a);
    }
    exchanges_send_backlogs(&a->exchange_shared);
    for (enum call_priority_lane lane = 0;
         lane < frontend_active_lanes(a->exchange_shared.frontend); lane++) {
        struct turn_budget share = {0};

        while (!TAILQ_EMPTY(&a->new_requests[lane]) &&
               turn_budget_take_step(a->exchange_shared.calls, &share)) {
            gateway_serve(pop_first_exchange(&a->new_requests[lane]));
        }
    }
    grpc_take_requests(a->grpc);
}

void api_turn(struct api *a)
{
    mono_ms now = a->exchange_shared.calls->now;

    if (a->exchange_shared.calls->caches_freed_at == now) {
        mem_cache_done(&a->exchange_shared.exchange_memory_cache);
    }
    record_reached_limits(a);
    etcd_wake_health_watches(a->exchange_shared.frontend);
    grpc_turn(a->grpc);
    http_server_turn(a->exchange_shared.server, now);
    if (!a->exchange_shared.frontend->runs_only_urgent) {
        mono_ms end = mono_now_ms();

        a->pause_normal_calls_until = end + min_u64(end - now, REST_MAX_MS);
    }
}

mono_ms api_due(const struct api *a)
{
    bool is_idle = TAILQ_EMPTY(&a->new_requests[LANE_URGENT]) &&
                   TAILQ_EMPTY(&a->new_requests[LANE_NORMAL]) &&
                   !exchanges_have_work(&a->exchange_shared);
    mono_ms due =
        is_idle ? http_server_due(a->exchange_shared.server) : a->exchange_shared.calls->now;

    return mono_earlier(a->next_level_raise_at, mono_earlier(due, grpc_due(a->grpc)));
}

void api_stats_get(const struct api *a, struct api_stats *out)
{
    *out = a->stats;
    http_server_stats(a->exchange_shared.server, &out->http);
    out->http.requests += a->stats.http.requests;
    out->http.refused += a->stats.http.refused;
    out->http.slow_readers_dropped += a->stats.http.slow_readers_dropped;
    out->http.watchers = a->exchange_shared.frontend->long_call_slots.count;
    out->watches_cancelled = a->exchange_shared.frontend->watches_cancelled;
}

void api_each_method(api_method_cb *cb, void *arg)
{
    for (const struct etcd_method *m = etcd_methods; m->handler.run; m++) {
        char names[128];

        (void)snprintf(names, sizeof names, "%s, %s", m->http_path, strrchr(m->grpc_path, '.') + 1);
        cb(arg, names, m->help);
    }
}
