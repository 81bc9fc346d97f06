/* Creates and frees rpcs, and accounts for their memory. */

#include "base/minmax.h"
#include "core/call/calls.h"
#include "ports/api/grpc_internal.h"

void session_set_timed(struct session *s, bool is_timed)
{
    if (is_timed && !s->is_timed) {
        LIST_INSERT_HEAD(&s->grpc->timed, s, timed);
    } else if (!is_timed && s->is_timed) {
        LIST_REMOVE(s, timed);
    }
    s->is_timed = is_timed;
}

void session_wake(struct session *s)
{
    if (s->conn) {
        session_set_timed(s, true);
        http2_wake(s->conn);
    }
}

/* ---- Memory ---- */

bool grpc_exceeds_memory(const struct grpc *g, enum flow flow)
{
    size_t streams = min_u64(GRPC_STREAMS_MIN + g->long_lived, g->streams_max);

    return g->memory[flow] > HTTP_MEMORY_MAX + (flow == FLOW_IN ? streams * RPC_MEMORY : 0);
}

bool grpc_lacks_memory(const struct grpc *g)
{
    return grpc_exceeds_memory(g, FLOW_IN) || grpc_exceeds_memory(g, FLOW_OUT);
}

bool session_has_memory(const struct session *s, enum flow flow, size_t more)
{
    return !grpc_exceeds_memory(s->grpc, flow) || s->memory[flow] + more <= SESSION_MEMORY;
}

void rpc_charge(struct rpc *r, enum flow flow, size_t size)
{
    r->memory[flow] += size;
    r->session->memory[flow] += size;
    r->session->grpc->memory[flow] += size;
}

void rpc_refund(struct rpc *r, enum flow flow, size_t size)
{
    r->memory[flow] -= size;
    r->session->memory[flow] -= size;
    r->session->grpc->memory[flow] -= size;
}

void rpc_drop_input(struct rpc *r, size_t size)
{
    fifo_drop(&r->session->grpc->heap, &r->in, size);
    rpc_refund(r, FLOW_IN, size);
    r->waits_since[FLOW_IN] = 0;
}

void rpc_drop_output(struct rpc *r)
{
    struct grpc_outgoing *p = STAILQ_FIRST(&r->out);

    STAILQ_REMOVE_HEAD(&r->out, link);
    rpc_refund(r, FLOW_OUT, p->memory);
    grpc_outgoing_free(&r->session->grpc->heap, p);
}

/* ---- Creating, queuing and freeing ---- */

struct rpc *rpc_new(struct session *s, int32_t id)
{
    struct rpc *r = heap_alloc(&s->grpc->heap, sizeof *r);

    *r = (struct rpc){.session = s, .id = id};
    STAILQ_INIT(&r->out);
    TAILQ_INSERT_TAIL(&s->streams, r, link);
    s->rpcs++;
    rpc_charge(r, FLOW_IN, RPC_MEMORY);
    return r;
}

/* Marks the rpc as long-lived, and doubles the connection's limit of streams if more than half of
 * it is used by such rpcs. A client queues the calls above that limit. So a burst of short calls,
 * which does not raise it, waits at the client instead of being refused. */
void rpc_set_long_lived(struct rpc *r)
{
    struct session *s = r->session;

    r->is_long_lived = true;
    s->grpc->long_lived++;
    if (++s->long_lived > s->streams_max / 2 && s->streams_max < s->grpc->streams_max) {
        s->streams_max = min_u32(2 * s->streams_max, s->grpc->streams_max);
        nghttp2_settings_entry more = {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, s->streams_max};
        (void)nghttp2_submit_settings(s->h2, NGHTTP2_FLAG_NONE, &more, 1);
        session_wake(s);
    }
}

void rpc_set_ready(struct rpc *r, bool is_ready)
{
    struct rpcs *lane =
        &r->session->grpc->ready[method_lane(r->method ? &r->method->method : NULL)];

    if (is_ready && !r->is_ready) {
        TAILQ_INSERT_TAIL(lane, r, ready);
    } else if (!is_ready && r->is_ready) {
        TAILQ_REMOVE(lane, r, ready);
    }
    r->is_ready = is_ready;
}

void rpc_set_postponed(struct rpc *r, bool is_postponed)
{
    if (is_postponed && !r->is_postponed) {
        TAILQ_INSERT_TAIL(&r->session->postponed, r, postponed);
    } else if (!is_postponed && r->is_postponed) {
        TAILQ_REMOVE(&r->session->postponed, r, postponed);
    }
    r->is_postponed = is_postponed;
}

void rpc_release(struct rpc *r)
{
    struct heap *heap = &r->session->grpc->heap;

    if (!r->id && !r->call && r->requests == 0) {
        rpc_refund(r, FLOW_IN, r->memory[FLOW_IN]);
        r->session->long_lived -= r->is_long_lived;
        r->session->grpc->long_lived -= r->is_long_lived;
        r->session->rpcs--;
        heap_free(heap, r->text);
        heap_free(heap, r);
    }
}

void rpc_on_stream_closed(struct rpc *r)
{
    TAILQ_REMOVE(&r->session->streams, r, link);
    r->id = 0;
    r->has_status = true;
    rpc_set_ready(r, false);
    rpc_set_postponed(r, false);
    rpc_drop_input(r, r->in.size);
    while (!STAILQ_EMPTY(&r->out)) {
        rpc_drop_output(r);
    }
    nghttp2_rcbuf_decref(r->token);
    r->token = NULL;
    if (r->call) {
        calls_abandon(r->call);
    }
    rpc_release(r);
}

struct http_conn *grpc_conn_of(const void *client)
{
    return ((const struct rpc *)client)->session->conn;
}
