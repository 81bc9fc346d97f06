/* Creates and frees rpcs, and accounts for their memory. */

#include "base/minmax.h"
#include "core/call/calls.h"
#include "ports/api/grpc_internal.h"

void session_set_timeout_check(struct grpc_session *s, bool is_timed)
{
    if (is_timed && !s->needs_timeout_check) {
        LIST_INSERT_HEAD(&s->grpc->timeout_sessions, s, timeout_link);
    } else if (!is_timed && s->needs_timeout_check) {
        LIST_REMOVE(s, timeout_link);
    }
    s->needs_timeout_check = is_timed;
}

void session_schedule_write(struct grpc_session *s)
{
    if (s->conn) {
        session_set_timeout_check(s, true);
        http2_schedule_write(s->conn);
    }
}

/* ---- Memory ---- */

bool grpc_exceeds_memory(const struct grpc *g, enum flow_direction flow)
{
    size_t streams = min_u64(GRPC_STREAMS_MIN + g->long_lived_rpcs, g->streams_max);

    return g->charged_bytes[flow] > HTTP_MEMORY_MAX + (flow == FLOW_IN ? streams * RPC_MEMORY : 0);
}

bool grpc_lacks_memory(const struct grpc *g)
{
    return grpc_exceeds_memory(g, FLOW_IN) || grpc_exceeds_memory(g, FLOW_OUT);
}

bool session_has_memory(const struct grpc_session *s, enum flow_direction flow, size_t more)
{
    return !grpc_exceeds_memory(s->grpc, flow) || s->charged_bytes[flow] + more <= SESSION_MEMORY;
}

void rpc_charge_memory(struct rpc *r, enum flow_direction flow, size_t size)
{
    r->charged_bytes[flow] += size;
    r->session->charged_bytes[flow] += size;
    r->session->grpc->charged_bytes[flow] += size;
}

void rpc_refund_memory(struct rpc *r, enum flow_direction flow, size_t size)
{
    r->charged_bytes[flow] -= size;
    r->session->charged_bytes[flow] -= size;
    r->session->grpc->charged_bytes[flow] -= size;
}

void rpc_drop_input(struct rpc *r, size_t size)
{
    fifo_drop(&r->session->grpc->heap, &r->in, size);
    rpc_refund_memory(r, FLOW_IN, size);
    r->client_wait_since[FLOW_IN] = 0;
}

void rpc_drop_first_output(struct rpc *r)
{
    struct grpc_outgoing *p = STAILQ_FIRST(&r->out);

    STAILQ_REMOVE_HEAD(&r->out, link);
    rpc_refund_memory(r, FLOW_OUT, p->memory_bytes);
    grpc_outgoing_free(&r->session->grpc->heap, p);
}

/* ---- Creating, queuing and freeing ---- */

struct rpc *rpc_new(struct grpc_session *s, int32_t id)
{
    struct rpc *r = heap_alloc(&s->grpc->heap, sizeof *r);

    *r = (struct rpc){.session = s, .stream_id = id};
    STAILQ_INIT(&r->out);
    TAILQ_INSERT_TAIL(&s->streams, r, link);
    s->rpc_count++;
    rpc_charge_memory(r, FLOW_IN, RPC_MEMORY);
    return r;
}

/* Marks the rpc as long-lived, and doubles the connection's limit of streams if more than half of
 * it is used by such rpcs. A client queues the calls above that limit. So a burst of short calls,
 * which does not raise it, waits at the client instead of being refused. */
void rpc_set_long_lived(struct rpc *r)
{
    struct grpc_session *s = r->session;

    r->is_long_lived = true;
    s->grpc->long_lived_rpcs++;
    if (++s->long_lived_rpcs > s->streams_max / 2 && s->streams_max < s->grpc->streams_max) {
        s->streams_max = min_u32(2 * s->streams_max, s->grpc->streams_max);
        nghttp2_settings_entry more = {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, s->streams_max};
        (void)nghttp2_submit_settings(s->nghttp2, NGHTTP2_FLAG_NONE, &more, 1);
        session_schedule_write(s);
    }
}

void rpc_set_ready(struct rpc *r, bool is_ready)
{
    struct rpcs *lane =
        &r->session->grpc->ready_rpcs[method_lane(r->method ? &r->method->handler : NULL)];

    if (is_ready && !r->has_input_to_handle) {
        TAILQ_INSERT_TAIL(lane, r, ready_link);
    } else if (!is_ready && r->has_input_to_handle) {
        TAILQ_REMOVE(lane, r, ready_link);
    }
    r->has_input_to_handle = is_ready;
}

void rpc_set_awaits_round(struct rpc *r, bool is_postponed)
{
    if (is_postponed && !r->awaits_next_round) {
        TAILQ_INSERT_TAIL(&r->session->next_round_rpcs, r, postponed_link);
    } else if (!is_postponed && r->awaits_next_round) {
        TAILQ_REMOVE(&r->session->next_round_rpcs, r, postponed_link);
    }
    r->awaits_next_round = is_postponed;
}

void rpc_free_if_ended(struct rpc *r)
{
    struct small_block_cache *heap = &r->session->grpc->heap;

    if (!r->stream_id && !r->call && r->live_request_count == 0) {
        rpc_refund_memory(r, FLOW_IN, r->charged_bytes[FLOW_IN]);
        r->session->long_lived_rpcs -= r->is_long_lived;
        r->session->grpc->long_lived_rpcs -= r->is_long_lived;
        r->session->rpc_count--;
        heap_free(heap, r->status_text);
        heap_free(heap, r);
    }
}

void rpc_on_stream_closed(struct rpc *r)
{
    TAILQ_REMOVE(&r->session->streams, r, link);
    r->stream_id = 0;
    r->has_final_status = true;
    rpc_set_ready(r, false);
    rpc_set_awaits_round(r, false);
    rpc_drop_input(r, r->in.size);
    while (!STAILQ_EMPTY(&r->out)) {
        rpc_drop_first_output(r);
    }
    nghttp2_rcbuf_decref(r->auth_token);
    r->auth_token = NULL;
    if (r->call) {
        calls_mark_client_left(r->call);
    }
    rpc_free_if_ended(r);
}

struct http_conn *grpc_conn_of(const void *client)
{
    return ((const struct rpc *)client)->session->conn;
}
