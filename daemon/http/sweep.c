/* Closes connections that are too slow or too many. A limit for silence would not do: one byte from
 * time to time defeats it. */
#include "base/log.h"
#include "http/internal.h"

/* At once, because its memory or its place is needed. A client within a request learns why, unless
 * it still sends and fails at the reset before it reads. */
static void turn_away(struct http_conn *c, enum http_problem why)
{
    intake_refuse(c, why);
    http_conn_close(c);
}

static bool is_in_the_way(struct http_conn *c)
{
    if (!c->behind_since && http_conn_unsent(c) >= HTTP_UNREAD_MAX) {
        c->behind_since = c->http->now;
    }
    return c->behind_since && c->http->now >= c->behind_since + HTTP_CROWDED_MS &&
           http_server_is_crowded(c->http);
}

/* The server waits for the client. */
static bool owes(const struct http_conn *c)
{
    return c->phase == CONN_STREAMS || c->phase == CONN_HTTP2 ? http_conn_unsent(c) > 0
                                                              : c->phase != CONN_WAITS;
}

/* It has only not closed its side yet. An idle client of gRPC may never do that. */
static bool has_all(const struct http_conn *c)
{
    return c->phase == CONN_DISCARDS && http_conn_unsent(c) == 0;
}

/* While the server drains, a client gets a moment to complete its request, or to read its answer. */
static mono_ms patience(const struct http_conn *c)
{
    if (!c->http->is_draining) {
        return c->patience_ms;
    }
    if (c->phase != CONN_ASKS) {
        return has_all(c) ? HTTP_SWEEP_MS : HTTP_CROWDED_MS;
    }
    return c->is_used && !c->request ? 0 : HTTP_SWEEP_MS;
}

static bool may_make_room(const struct http_conn *c)
{
    return c->phase == CONN_HTTP2 ? c->http->config.http2->is_idle(c->session)
                                  : c->phase != CONN_WAITS && c->phase != CONN_STREAMS;
}

/* The connection that has been idle, sending a request or taking its answer for the longest time;
 * NULL: there is none. */
static struct http_conn *slowest(struct http_server *h)
{
    struct http_conn *found = NULL;
    struct http_conn *c;

    TAILQ_FOREACH (c, &h->conns, link) {
        if ((!found || c->since < found->since) && may_make_room(c)) {
            found = c;
        }
    }
    return found;
}

/* A client of gRPC connects again at once, and tells nobody. */
static void log_no_room(struct http_server *h)
{
    uint32_t suppressed;

    if (h->config.http2 && log_limit_allows(&h->room_limit, 1, h->now, &suppressed)) {
        log_warning("api", "too many connections are open, so idle ones are closed",
                    LOG_U64("limit", h->config.connections_max),
                    LOG_STR("do", "raise [api] max_streams"), LOG_U64("suppressed", suppressed));
    }
}

void sweep_run(struct http_server *h)
{
    struct http_conn *c, *next;

    for (c = TAILQ_FIRST(&h->conns); c; c = next) {
        next = TAILQ_NEXT(c, link);
        c->since = c->since ? c->since : h->now;
        if ((owes(c) && h->now >= c->since + patience(c)) || is_in_the_way(c)) {
            h->cut_off += c->phase != CONN_ASKS && !has_all(c);
            turn_away(c, h->is_draining ? HTTP_STOPPING : HTTP_TOO_SLOW);
        }
    }
    while (h->conns_count > h->config.connections_max && (c = slowest(h)) != NULL) {
        log_no_room(h);
        turn_away(c, HTTP_NO_ROOM);
    }
    h->sweep_at = h->conns_count ? h->now + HTTP_SWEEP_MS : UINT64_MAX;
}
