/* Runs the gRPC transport's share of a turn, and enforces the time limits of its clients. */
#include "base/minmax.h"
#include "core/call/calls.h"
#include "ports/api/grpc_internal.h"

enum { SWEEP_MS = 100 };

/* A turn may end more streams than it begins, so that a client that reconnects finds room. */
static const struct turn_budget share_of_ends = {.extra_steps_allowed = 3 * SHARE_STEPS};

struct grpc *grpc_open(const struct grpc_config *config)
{
    struct grpc *g = mem_alloc(sizeof *g);
    uint32_t streams = 2 * config->frontend->long_call_slots.max; /* keepalives need streams, too */

    *g = (struct grpc){.config = *config,
                       .calls = config->frontend->calls,
                       .streams_max = max_u32(streams, GRPC_STREAMS_MIN)};
    for (enum call_priority_lane lane = 0; lane < LANES; lane++) {
        TAILQ_INIT(&g->input_queues[lane]);
        TAILQ_INIT(&g->ready_rpcs[lane]);
    }
    TAILQ_INIT(&g->closing_sessions);
    sessions_init_nghttp2(g);
    return g;
}

void grpc_close(struct grpc *g)
{
    while (!TAILQ_EMPTY(&g->closing_sessions)) {
        session_close_next_stream(TAILQ_FIRST(&g->closing_sessions));
    }
    for (struct grpc_session *s = LIST_FIRST(&g->sessions), *next; s; s = next) {
        next = LIST_NEXT(s, link);
        session_free_if_idle(s);
    }
    nghttp2_session_callbacks_del(g->callbacks);
    nghttp2_option_del(g->nghttp2_options);
    heap_done(&g->heap);
    mem_free(g);
}

void grpc_take_requests(struct grpc *g)
{
    struct turn_budget ends = share_of_ends;

    while (!TAILQ_EMPTY(&g->closing_sessions) && turn_budget_take_step(g->calls, &ends)) {
        session_close_next_stream(TAILQ_FIRST(&g->closing_sessions));
    }
    for (enum call_priority_lane lane = 0; lane < LANES; lane++) {
        struct turn_budget share = {0};

        while (!TAILQ_EMPTY(&g->input_queues[lane]) && turn_budget_take_step(g->calls, &share)) {
            session_read(TAILQ_FIRST(&g->input_queues[lane]));
        }
    }
    for (enum call_priority_lane lane = 0; lane < frontend_active_lanes(g->config.frontend);
         lane++) {
        struct turn_budget share = {0};
        struct rpc *r;

        while ((r = TAILQ_FIRST(&g->ready_rpcs[lane])) != NULL &&
               turn_budget_take_step(g->calls, &share)) {
            rpc_set_ready(r, false);
            rpc_process_input(r);
        }
    }
}

/* ---- The sweep ---- */

static mono_ms track_client_wait_ms(struct rpc *r, enum flow_direction flow, bool waits)
{
    mono_ms now = r->session->grpc->calls->now, *since = &r->client_wait_since[flow];

    if (!waits) {
        *since = 0;
        return 0;
    }
    if (!*since) {
        *since = now;
    }
    return now - *since;
}

/* Returns how many ms the client may leave this rpc's output unread. A running stream may keep its
 * window closed forever, unless its memory is needed or raftd is stopping. */
static mono_ms reader_timeout_ms(const struct rpc *r)
{
    const struct grpc *g = r->session->grpc;

    if (grpc_exceeds_memory(g, FLOW_OUT) || g->config.frontend->is_draining) {
        return HTTP_CROWDED_MS;
    }
    return r->has_final_status ? HTTP_STALL_MS : UINT64_MAX;
}

/* Returns true if the rpc's output waits only because its client is reading other answers. With
 * many answers on a slow link, a round takes seconds. That time counts against the client only if
 * the memory is needed for other calls. */
static bool waits_behind_other_rpcs(const struct rpc *r)
{
    const struct grpc_session *s = r->session;

    return s->has_sent_since_sweep &&
           nghttp2_session_get_stream_remote_window_size(s->nghttp2, r->stream_id) > 0 &&
           (s->grpc->config.frontend->is_draining || !grpc_exceeds_memory(s->grpc, FLOW_OUT));
}

static void abort_slow_request(struct rpc *r)
{
    rpc_abort_unavailable(r, r->session->grpc->config.frontend->is_draining
                                 ? calls_shutdown_error(false)->why
                                 : "the request was not complete within 10 s: send it again");
}

static void reset_slow_reader(struct rpc *r)
{
    r->session->grpc->config.stats->http.slow_readers_dropped++;
    r->client_wait_since[FLOW_OUT] = 0;
    rpc_reset(r);
}

/* Ends the rpc with `end` if the turn's share `ends` allows it. Otherwise the next turn sweeps
 * again. */
static void end_rpc_within_turn_budget(struct turn_budget *ends, struct rpc *r,
                                       void (*end)(struct rpc *r))
{
    struct grpc *g = r->session->grpc;

    if (turn_budget_take_step(g->calls, ends)) {
        end(r);
    } else {
        g->next_sweep_at = g->calls->now;
    }
}

/* Ends the rpc if its deadline has passed or its client is too slow. Returns true if later sweeps
 * have to check it, because it waits for its client or its deadline. */
static bool check_rpc_timeouts(struct rpc *r, struct turn_budget *ends)
{
    const struct grpc *g = r->session->grpc;
    bool is_stopping = g->config.frontend->is_draining;
    bool has_unsent = !STAILQ_EMPTY(&r->out) || (r->has_final_status && r->has_sent_headers);

    if (r->deadline && !r->has_final_status && g->calls->now >= r->deadline) {
        end_rpc_within_turn_budget(ends, r, rpc_expire);
    } else if (track_client_wait_ms(r, FLOW_IN, rpc_awaits_request_bytes(r)) >=
               (is_stopping ? HTTP_CROWDED_MS : HTTP_REQUEST_MS)) {
        end_rpc_within_turn_budget(ends, r, abort_slow_request);
    } else if (track_client_wait_ms(r, FLOW_OUT, has_unsent && !waits_behind_other_rpcs(r)) >=
               reader_timeout_ms(r)) {
        end_rpc_within_turn_budget(ends, r, reset_slow_reader);
    }
    return has_unsent || r->has_input_to_handle || rpc_awaits_request_bytes(r) ||
           (r->deadline && !r->has_final_status);
}

/* Checks the time limits of a session's rpcs, and advances its shutdown. A removed node sends all
 * clients away, because clients spread their calls over all members that accept connections. A
 * session that waits for nothing is not swept until it is used again. */
static void check_session_timeouts(struct grpc_session *s, struct turn_budget *ends)
{
    struct grpc *g = s->grpc;
    struct rpc *r;
    bool waits = false;

    if (g->is_node_removed && !s->shutdown_phase) {
        s->shutdown_phase = SESSION_NOTIFIED;
        s->shutdown_at = 0;
    }
    if (g->calls->now >= s->shutdown_at ||
        (g->config.frontend->is_draining && !s->shutdown_phase)) {
        session_advance_shutdown(s);
    }
    TAILQ_FOREACH (r, &s->streams, link) {
        waits |= check_rpc_timeouts(r, ends);
    }
    s->has_sent_since_sweep = false;
    session_set_timeout_check(s, waits || s->shutdown_phase == SESSION_NOTIFIED);
    g->next_sweep_at = mono_earlier(g->next_sweep_at, s->shutdown_at);
}

/* Makes the next turn sweep all sessions. A shutdown notice then goes out before any stream ends,
 * so that the client resumes on another member. */
void grpc_check_all_sessions(struct grpc *g)
{
    struct grpc_session *s;

    LIST_FOREACH (s, &g->sessions, link) {
        session_set_timeout_check(s, true);
    }
    g->next_sweep_at = 0;
}

void grpc_turn(struct grpc *g)
{
    struct turn_budget ends = share_of_ends;

    if (g->calls->caches_freed_at == g->calls->now) {
        heap_done(&g->heap);
    }
    if (g->is_node_removed != node_is_removed(g->calls->config.node)) {
        g->is_node_removed = !g->is_node_removed;
        grpc_check_all_sessions(g);
    }
    if (g->calls->now < g->next_sweep_at || LIST_EMPTY(&g->timeout_sessions)) {
        return;
    }
    g->next_sweep_at = g->calls->now + SWEEP_MS;
    for (struct grpc_session *s = LIST_FIRST(&g->timeout_sessions), *next; s; s = next) {
        next = LIST_NEXT(s, timeout_link);
        if (s->conn) {
            check_session_timeouts(s, &ends);
        } else if (!s->nghttp2) {
            session_free_if_idle(s);
        }
    }
}

mono_ms grpc_due(const struct grpc *g)
{
    bool is_idle = TAILQ_EMPTY(&g->closing_sessions);

    for (enum call_priority_lane lane = 0; lane < LANES; lane++) {
        is_idle =
            is_idle && TAILQ_EMPTY(&g->input_queues[lane]) && TAILQ_EMPTY(&g->ready_rpcs[lane]);
    }
    if (!is_idle) {
        return g->calls->now;
    }
    return LIST_EMPTY(&g->timeout_sessions) ? UINT64_MAX : g->next_sweep_at;
}
