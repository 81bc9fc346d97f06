/* Runs the gRPC transport's share of a turn, and enforces the time limits of its clients. */
#include "base/minmax.h"
#include "core/call/calls.h"
#include "ports/api/grpc_internal.h"

enum { SWEEP_MS = 100 };

/* A turn may end more streams than it begins, so that a client that reconnects finds room. */
static const struct turn_share share_of_ends = {.more_steps = 3 * SHARE_STEPS};

struct grpc *grpc_open(const struct grpc_config *config)
{
    struct grpc *g = mem_alloc(sizeof *g);
    uint32_t streams = 2 * config->frontend->held.max; /* keepalives need streams, too */

    *g = (struct grpc){.config = *config,
                       .calls = config->frontend->calls,
                       .streams_max = max_u32(streams, GRPC_STREAMS_MIN)};
    for (enum lane lane = 0; lane < LANES; lane++) {
        TAILQ_INIT(&g->unread[lane]);
        TAILQ_INIT(&g->ready[lane]);
    }
    TAILQ_INIT(&g->closing);
    sessions_init(g);
    return g;
}

void grpc_close(struct grpc *g)
{
    while (!TAILQ_EMPTY(&g->closing)) {
        session_close_next(TAILQ_FIRST(&g->closing));
    }
    for (struct session *s = LIST_FIRST(&g->sessions), *next; s; s = next) {
        next = LIST_NEXT(s, link);
        session_release(s);
    }
    nghttp2_session_callbacks_del(g->callbacks);
    nghttp2_option_del(g->option);
    heap_done(&g->heap);
    mem_free(g);
}

void grpc_take_requests(struct grpc *g)
{
    struct turn_share ends = share_of_ends;

    while (!TAILQ_EMPTY(&g->closing) && turn_share_take(g->calls, &ends)) {
        session_close_next(TAILQ_FIRST(&g->closing));
    }
    for (enum lane lane = 0; lane < LANES; lane++) {
        struct turn_share share = {0};

        while (!TAILQ_EMPTY(&g->unread[lane]) && turn_share_take(g->calls, &share)) {
            session_read(TAILQ_FIRST(&g->unread[lane]));
        }
    }
    for (enum lane lane = 0; lane < frontend_lanes(g->config.frontend); lane++) {
        struct turn_share share = {0};
        struct rpc *r;

        while ((r = TAILQ_FIRST(&g->ready[lane])) != NULL && turn_share_take(g->calls, &share)) {
            rpc_set_ready(r, false);
            rpc_step(r);
        }
    }
}

/* ---- The sweep ---- */

static mono_ms track_wait(struct rpc *r, enum flow flow, bool waits)
{
    mono_ms now = r->session->grpc->calls->now, *since = &r->waits_since[flow];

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
    return r->has_status ? HTTP_STALL_MS : UINT64_MAX;
}

/* Returns true if the rpc's output waits only because its client is reading other answers. With
 * many answers on a slow link, a round takes seconds. That time counts against the client only if
 * the memory is needed for other calls. */
static bool waits_for_turn(const struct rpc *r)
{
    const struct session *s = r->session;

    return s->has_sent && nghttp2_session_get_stream_remote_window_size(s->h2, r->id) > 0 &&
           (s->grpc->config.frontend->is_draining || !grpc_exceeds_memory(s->grpc, FLOW_OUT));
}

static void cut_slow_writer(struct rpc *r)
{
    rpc_cut(r, r->session->grpc->config.frontend->is_draining
                   ? calls_stop_error(false)->why
                   : "the request was not complete within 10 s: send it again");
}

static void reset_slow_reader(struct rpc *r)
{
    r->session->grpc->config.stats->http.cut_off++;
    r->waits_since[FLOW_OUT] = 0;
    rpc_reset(r);
}

/* Ends the rpc with `end` if the turn's share `ends` allows it. Otherwise the next turn sweeps
 * again. */
static void end_if_share_allows(struct turn_share *ends, struct rpc *r, void (*end)(struct rpc *r))
{
    struct grpc *g = r->session->grpc;

    if (turn_share_take(g->calls, ends)) {
        end(r);
    } else {
        g->sweep_at = g->calls->now;
    }
}

/* Ends the rpc if its deadline has passed or its client is too slow. Returns true if later sweeps
 * have to check it, because it waits for its client or its deadline. */
static bool sweep_rpc(struct rpc *r, struct turn_share *ends)
{
    const struct grpc *g = r->session->grpc;
    bool is_stopping = g->config.frontend->is_draining;
    bool has_unsent = !STAILQ_EMPTY(&r->out) || (r->has_status && r->has_headers);

    if (r->deadline && !r->has_status && g->calls->now >= r->deadline) {
        end_if_share_allows(ends, r, rpc_expire);
    } else if (track_wait(r, FLOW_IN, rpc_lacks_bytes(r)) >=
               (is_stopping ? HTTP_CROWDED_MS : HTTP_REQUEST_MS)) {
        end_if_share_allows(ends, r, cut_slow_writer);
    } else if (track_wait(r, FLOW_OUT, has_unsent && !waits_for_turn(r)) >= reader_timeout_ms(r)) {
        end_if_share_allows(ends, r, reset_slow_reader);
    }
    return has_unsent || r->is_ready || rpc_lacks_bytes(r) || (r->deadline && !r->has_status);
}

/* Checks the time limits of a session's rpcs, and advances its shutdown. A removed node sends all
 * clients away, because clients spread their calls over all members that accept connections. A
 * session that waits for nothing is not swept until it is used again. */
static void sweep(struct session *s, struct turn_share *ends)
{
    struct grpc *g = s->grpc;
    struct rpc *r;
    bool waits = false;

    if (g->is_removed && !s->shutdown_phase) {
        s->shutdown_phase = SESSION_NOTIFIED;
        s->shutdown_at = 0;
    }
    if (g->calls->now >= s->shutdown_at ||
        (g->config.frontend->is_draining && !s->shutdown_phase)) {
        session_advance_shutdown(s);
    }
    TAILQ_FOREACH (r, &s->streams, link) {
        waits |= sweep_rpc(r, ends);
    }
    s->has_sent = false;
    session_set_timed(s, waits || s->shutdown_phase == SESSION_NOTIFIED);
    g->sweep_at = mono_earlier(g->sweep_at, s->shutdown_at);
}

/* Makes the next turn sweep all sessions. A shutdown notice then goes out before any stream ends,
 * so that the client resumes on another member. */
void grpc_check_all_sessions(struct grpc *g)
{
    struct session *s;

    LIST_FOREACH (s, &g->sessions, link) {
        session_set_timed(s, true);
    }
    g->sweep_at = 0;
}

void grpc_turn(struct grpc *g)
{
    struct turn_share ends = share_of_ends;

    if (g->calls->tidied_at == g->calls->now) {
        heap_done(&g->heap);
    }
    if (g->is_removed != node_is_removed(g->calls->config.node)) {
        g->is_removed = !g->is_removed;
        grpc_check_all_sessions(g);
    }
    if (g->calls->now < g->sweep_at || LIST_EMPTY(&g->timed)) {
        return;
    }
    g->sweep_at = g->calls->now + SWEEP_MS;
    for (struct session *s = LIST_FIRST(&g->timed), *next; s; s = next) {
        next = LIST_NEXT(s, timed);
        if (s->conn) {
            sweep(s, &ends);
        } else if (!s->h2) {
            session_release(s);
        }
    }
}

mono_ms grpc_due(const struct grpc *g)
{
    bool is_idle = TAILQ_EMPTY(&g->closing);

    for (enum lane lane = 0; lane < LANES; lane++) {
        is_idle = is_idle && TAILQ_EMPTY(&g->unread[lane]) && TAILQ_EMPTY(&g->ready[lane]);
    }
    if (!is_idle) {
        return g->calls->now;
    }
    return LIST_EMPTY(&g->timed) ? UINT64_MAX : g->sweep_at;
}
