/* Decides which connections a full server admits and evicts. ports/http/server.h has the rules. */
#include "ports/http/internal.h"

/* The minimum intervals between two evictions of idle sessions. A gRPC client that is evicted
 * connects again at once, and if it is refused then, it waits ever longer. */
enum { SWAP_MS = 1000, SWAP_SOON_MS = 10 };

void http_conn_update_eviction(struct http_conn *c, bool stays)
{
    struct http_server *h = c->http;

    if (c->eviction_queue) {
        TAILQ_REMOVE(&c->eviction_queue->conns, c, eviction_link);
        c->eviction_queue->count--;
    }
    if (!stays || c->phase == CONN_AWAITS_ANSWER || c->phase == CONN_STREAMS) {
        c->eviction_queue = NULL;
    } else if (c->phase == CONN_HTTP2) {
        c->eviction_queue = c->is_overflow ? &h->overflow_sessions : NULL;
    } else {
        c->eviction_queue = c->is_overflow ? &h->overflow_conns : &h->evictable;
    }
    if (c->eviction_queue) {
        TAILQ_INSERT_TAIL(&c->eviction_queue->conns, c, eviction_link);
        c->eviction_queue->count++;
    }
}

bool http_try_promote_overflow(struct http_conn *c, bool in_any_case)
{
    struct http_server *h = c->http;

    if (c->is_overflow &&
        (in_any_case || h->regular_conns_count < h->config.connections_max + h->evictable.count)) {
        c->is_overflow = false;
        h->regular_conns_count++;
        http_conn_update_eviction(c, true);
    }
    return !c->is_overflow;
}

struct http_conn *admission_find_conn_to_evict(const struct http_server *h)
{
    if (h->regular_conns_count > h->config.connections_max && h->evictable.count > 0) {
        return TAILQ_FIRST(&h->evictable.conns);
    }
    bool is_over = h->conns_count > h->config.connections_max + h->config.overflow_max;
    return is_over ? TAILQ_FIRST(&h->overflow_conns.conns) : NULL;
}

/* Returns true if there is room for a connection that begins HTTP/2, perhaps by evicting the idle
 * session `*instead_of`. A quarter of the overflow connections is reserved for HTTP/1.1, and for
 * connections that have sent nothing yet. */
bool admission_admit_session(struct http_conn *c, struct http_conn **instead_of)
{
    struct http_server *h = c->http;
    const uint32_t sessions_max = h->config.connections_max + h->config.overflow_max / 4 * 3;

    *instead_of = NULL;
    if (http_try_promote_overflow(c, false) ||
        h->conns_count - h->overflow_conns.count < sessions_max) {
        return true;
    }
    if (h->now < h->last_eviction_at + (h->expects_failover_clients ? SWAP_SOON_MS : SWAP_MS)) {
        return false;
    }
    h->last_eviction_at = h->now;
    TAILQ_FOREACH (*instead_of, &h->overflow_sessions.conns, eviction_link) {
        if (h->config.http2->is_idle((*instead_of)->http2_session)) {
            return true;
        }
    }
    return false;
}
