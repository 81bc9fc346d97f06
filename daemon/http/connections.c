/* Connections: their number, how long each may take for what it does, and how much it may send.
 * libevent has only a timeout for silence, which one byte from time to time defeats, and no
 * limit for the number of header lines or for the line that announces a chunk.
 *
 * The read watermark is set only while libevent does not parse. Otherwise the loop could hang:
 * if a reader leaves a full buffer unread (the line of a chunk that does not end), a bufferevent
 * with a watermark calls it again at once, without end. */
#include "http/internal.h"

#include <string.h>
#include <sys/socket.h>

#include "base/check.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/tunnel.h"

enum {
    READ_AHEAD_MAX = 2 * HTTP_HEADERS_MAX, /* bytes of pipelined requests */
    UNPARSED_MAX = 2 * READ_AHEAD_MAX,     /* no valid request needs that much */
    TAKES_MAX = 2 * HTTP_LINES_MAX,        /* libevent reads a line, and then its end */
    BYTES_PER_TAKE = 8,                    /* beyond TAKES_MAX, if requests may have a body */
    PIECE_TURNS = 4,                       /* that one piece may take through a tunnel */
};

static int conn_compare(struct http_conn *a, struct http_conn *b)
{
    uintptr_t left = (uintptr_t)a->bev;
    uintptr_t right = (uintptr_t)b->bev;

    return left < right ? -1 : left > right;
}

/* RB_GENERATE_STATIC needs BSD's __unused, which Linux headers use as the name of a field. */
#define CONNS_LOCAL __attribute__((unused)) static
/* cppcheck-suppress unknownMacro */
RB_GENERATE_INTERNAL(http_conns, http_conn, link, conn_compare, CONNS_LOCAL)

/* ---- Bytes that come and go ---- */

static enum http_excess excess_of(const struct http_conn *c, size_t unparsed)
{
    const struct http_server *h = c->http;

    if (h->config.body_max == 0) {
        return c->takes > TAKES_MAX || unparsed > UNPARSED_MAX ? HTTP_TOO_GREEDY
                                                               : HTTP_WITHIN_LIMITS;
    }
    if (c->takes > TAKES_MAX + c->received / BYTES_PER_TAKE) {
        return HTTP_TOO_GREEDY;
    }
    if (c->received > h->config.body_max + UNPARSED_MAX) {
        return HTTP_TOO_LARGE;
    }
    return c->received > HTTP_SMALL_MAX && h->received > HTTP_MEMORY_MAX ? HTTP_TOO_MANY
                                                                         : HTTP_WITHIN_LIMITS;
}

static void set_received(struct http_conn *c, size_t size)
{
    c->http->received = c->http->received - c->received + size;
    c->received = size;
}

/* libevent shows a request only when its body is complete. */
static void keep_begin(struct http_conn *c)
{
    memset(c->begin, 0, sizeof c->begin);
    (void)evbuffer_copyout(bufferevent_get_input(c->bev), c->begin, sizeof c->begin - 1);
}

/* A gRPC client shows its user only a time-out. */
static void notice_http2(struct http_server *h, const char *begin)
{
    if (!h->has_seen_http2 && strcmp(begin, HTTP2_PREFACE) == 0) {
        h->has_seen_http2 = true;
        log_warning("http", "refused a client that speaks HTTP/2 or gRPC, as etcdctl does",
                    LOG_STR("do", "use raftctl, or JSON over HTTP/1.1"));
    }
}

/* libevent takes a chunk as it takes two lines of headers, but keeps only its bytes. Among headers,
 * it refuses a line that has only a number. */
static bool is_at_chunk(struct evbuffer *input)
{
    char line[24] = "";

    (void)evbuffer_copyout(input, line, sizeof line - 1);
    size_t digits = strspn(line, "0123456789abcdefABCDEF");
    const char *end = line + digits + strspn(line + digits, " ");
    return digits > 0 && (*end == '\r' || *end == '\n');
}

static void h2_read(struct bufferevent *bev, void *arg)
{
    (void)arg;
    (void)bev;
}
void http2_wake(struct http_conn *c)
{
    c->woken = true;
}
void http2_pause(struct http_conn *c, bool p)
{
    (p ? bufferevent_disable : bufferevent_enable)(c->bev, EV_READ);
}
static void input_cb(struct evbuffer *input, const struct evbuffer_cb_info *info, void *conn)
{
    struct http_conn *c = conn;

    if (!c->session && c->phase == CONN_ASKS && c->http->config.http2 &&
        evbuffer_get_length(input) >= 14 &&
        !memcmp(evbuffer_pullup(input, 14), HTTP2_PREFACE, 14)) {
        bufferevent_event_cb event_cb;
        void *arg;
        bufferevent_getcb(c->bev, NULL, NULL, &event_cb, &arg);
        bufferevent_setcb(c->bev, h2_read, NULL, event_cb, arg);
        bufferevent_enable(c->bev, EV_READ | EV_WRITE);
        c->phase = CONN_WAITS;
        c->session = c->http->config.http2->open(c->http->config.http2_user, c);
    }
    if (c->session && info->n_added) {
        size_t n = evbuffer_get_length(input);
        c->http->config.http2->read(c->session, evbuffer_pullup(input, -1), n);
        evbuffer_drain(input, n);
        c->woken = true;
    }
    if (c->phase != CONN_ASKS) {
        return;
    }
    if (c->http->config.body_max && c->patience_ms > HTTP_REQUEST_MS) { /* no longer idle */
        c->patience_ms = HTTP_REQUEST_MS;
        c->due = 0;
    }
    if (c->takes == 0 && info->n_deleted == 0) {
        keep_begin(c);
        notice_http2(c->http, c->begin);
    }
    set_received(c, c->received + info->n_added);
    if (info->n_added && c->received > HTTP_SMALL_MAX) {
        c->http->turns_needed = PIECE_TURNS;
    }
    c->takes += info->n_deleted > 0;
    if (c->takes > 0 && c->http->config.body_max && is_at_chunk(input)) {
        c->takes = 1;
    }
    c->excess = excess_of(c, evbuffer_get_length(input));
    c->http->sweep_now |= c->excess != HTTP_WITHIN_LIMITS;
}

static size_t unsent_of(const struct http_conn *c)
{
    return evbuffer_get_length(bufferevent_get_output(c->bev));
}

bool http_server_is_crowded(const struct http_server *h)
{
    return h->unsent > HTTP_MEMORY_MAX;
}

static void output_cb(struct evbuffer *output, const struct evbuffer_cb_info *info, void *conn)
{
    struct http_conn *c = conn;

    c->http->unsent = c->http->unsent + info->n_added - info->n_deleted;
    if (evbuffer_get_length(output) < HTTP_UNREAD_MAX) {
        c->behind_since = 0;
    } else if (info->n_deleted) {
        c->http->turns_needed = PIECE_TURNS;
    }
    if (c->phase == CONN_STREAMS && info->n_deleted) {
        c->due = 0; /* the client is still reading */
    }
}

struct http_conn *conns_add(struct http_server *h)
{
    struct bufferevent *bev = bufferevent_socket_new(h->base, -1, BEV_OPT_CLOSE_ON_FREE);

    rd_assert(bev);
    bufferevent_incref(bev);
    struct http_conn *c = mem_zalloc(sizeof *c);
    c->http = h;
    c->bev = bev;
    c->phase = CONN_ASKS;
    c->patience_ms = HTTP_REQUEST_MS;
    c->input_cb = evbuffer_add_cb(bufferevent_get_input(bev), input_cb, c);
    c->output_cb = evbuffer_add_cb(bufferevent_get_output(bev), output_cb, c);
    rd_assert(c->input_cb && c->output_cb);
    RB_INSERT(http_conns, &h->conns, c);
    h->conns_count++;
    h->conns_added++;
    h->sweep_now |= h->conns_count > h->config.connections_max;
    return c;
}

struct http_conn *conns_find(struct http_server *h, struct evhttp_request *req)
{
    struct http_conn key = {
        .bev = evhttp_connection_get_bufferevent(evhttp_request_get_connection(req))};
    struct http_conn *c = RB_FIND(http_conns, &h->conns, &key);

    rd_assert(c);
    return c;
}

/* ---- Phases ---- */

static void enter(struct http_conn *c, enum conn_phase phase, uint32_t patience_ms)
{
    c->phase = phase;
    c->patience_ms = patience_ms;
    c->due = 0;
    c->takes = 0;
    bufferevent_setwatermark(c->bev, EV_READ, 0, phase == CONN_ASKS ? 0 : READ_AHEAD_MAX);
}

void conn_asks(struct http_conn *c)
{
    enter(c, CONN_ASKS, c->http->config.idle_ms);
    keep_begin(c); /* of a pipelined request */
    set_received(c, 0);
}

/* Stops reading, so that the request is carried out even if its client has left. */
void conn_waits(struct http_conn *c)
{
    enter(c, CONN_WAITS, 0);
    c->excess = HTTP_WITHIN_LIMITS;
    if (c->http->config.body_max) {
        rd_assert(bufferevent_disable(c->bev, EV_READ) == 0);
    }
}

void conn_watch_end(struct http_conn *c)
{
    bufferevent_data_cb read_cb;
    bufferevent_data_cb write_cb;
    bufferevent_event_cb event_cb;
    void *arg;

    bufferevent_getcb(c->bev, &read_cb, &write_cb, &event_cb, &arg);
    bufferevent_setcb(c->bev, NULL, write_cb, event_cb, arg);
    rd_assert(bufferevent_enable(c->bev, EV_READ) == 0);
}

/* Stops reading, because a client that has closed only its sending side still gets its answer. */
void conn_takes(struct http_conn *c)
{
    enter(c, CONN_TAKES, HTTP_STALL_MS);
    rd_assert(bufferevent_disable(c->bev, EV_READ) == 0);
}

void conn_streams(struct http_conn *c)
{
    enter(c, CONN_STREAMS, HTTP_STALL_MS);
}

/* ---- Ends ---- */

/* libevent removes its callbacks when it gives up a connection. */
static bool is_let_go(const struct http_conn *c)
{
    bufferevent_data_cb read_cb;
    bufferevent_data_cb write_cb;
    bufferevent_event_cb event_cb;
    void *arg;

    bufferevent_getcb(c->bev, &read_cb, &write_cb, &event_cb, &arg);
    return !event_cb;
}

void conn_entered(struct http_conn *c)
{
    if (c->is_entering) {
        TAILQ_REMOVE(&c->http->entering, c, entering);
        c->is_entering = false;
    }
}

static void conn_free(struct http_conn *c)
{
    struct http_server *h = c->http;

    conn_entered(c);
    if (c->session)
        h->config.http2->closed(c->session);
    RB_REMOVE(http_conns, &h->conns, c);
    h->conns_count--;
    h->unsent -= unsent_of(c);
    set_received(c, 0);
    (void)evbuffer_remove_cb_entry(bufferevent_get_input(c->bev), c->input_cb);
    (void)evbuffer_remove_cb_entry(bufferevent_get_output(c->bev), c->output_cb);
    (void)bufferevent_decref(c->bev); /* the last reference: this closes the connection */
    if (c->tunnel) {
        tunnel_let_go(c->tunnel);
    }
    mem_free(c->memory);
    mem_free(c);
}

/* Makes libevent free the connection as after its own timeout. It informs the request on it, if
 * there is one. */
void conn_hang_up(struct http_conn *c)
{
    bufferevent_trigger_event(c->bev, BEV_EVENT_READING | BEV_EVENT_TIMEOUT, 0);
    rd_assert(is_let_go(c));
    conn_free(c);
}

/* ---- Refusals ---- */

int conn_put_refusal(const struct http_conn *c, struct buf *out)
{
    static const struct http_refusal refusals[] = {
        [HTTP_TOO_LARGE] = {413, -RD_ETOO_LARGE,
                            "the value is above the limit of 1 MiB, or has too many small chunks"},
        [HTTP_TOO_MANY] = {429, -RD_ETOO_MANY, "too many large requests are open: try again"},
        [HTTP_TOO_GREEDY] = {400, -RD_EINVALID,
                             "the request has more than 128 lines of headers, or broken chunks"},
        [HTTP_TOO_FAR_AHEAD] = {400, -RD_EINVALID,
                                "16 KiB were sent after a request that waits: use another "
                                "connection for further requests"},
        [HTTP_TOO_SLOW] = {408, -RD_ETIMEOUT,
                           "the request was not complete within 10 s: send it again"},
        [HTTP_NO_ROOM] = {503, -RD_ENOT_READY, "too many connections are open: try again"},
        [HTTP_STOPPING] = {503, -RD_ENOT_READY, "this raftd is stopping: ask again"},
    };

    return c->http->config.put_refusal(&refusals[c->excess], c->begin, out);
}

/* With its head, because libevent has no request to answer yet. */
static void queue_refusal(const struct http_conn *c)
{
    struct buf json = BUF_INIT;
    int status = conn_put_refusal(c, &json);

    (void)evbuffer_add_printf(bufferevent_get_output(c->bev),
                              "HTTP/1.1 %d %s\r\nContent-Type: " HTTP_TYPE_JSON
                              "\r\nContent-Length: %zu\r\nConnection: close\r\n\r\n%s",
                              status, http_reason(status), json.size, buf_str(&json));
    buf_done(&json);
}

/* Frees the connection at once, because its memory or its place is needed. A client within a
 * request learns why, unless it still sends and fails at the reset before it reads. */
static void turn_away(struct http_conn *c, enum http_excess why)
{
    if (c->phase == CONN_WAITS || (c->phase == CONN_ASKS && c->begin[0])) {
        c->excess = why;
        if (unsent_of(c) == 0) { /* otherwise libevent has answered */
            queue_refusal(c);
        }
        (void)send(bufferevent_getfd(c->bev), evbuffer_pullup(bufferevent_get_output(c->bev), -1),
                   unsent_of(c), MSG_DONTWAIT | MSG_NOSIGNAL);
    }
    conn_hang_up(c);
}

static void discard_cb(struct bufferevent *bev, void *arg)
{
    (void)arg;
    (void)evbuffer_drain(bufferevent_get_input(bev),
                         evbuffer_get_length(bufferevent_get_input(bev)));
}

/* Answers while the body still arrives. The rest is read and dropped, because most clients read
 * the answer only when they have sent everything. */
static void refuse_body(struct http_conn *c)
{
    size_t unparsed = evbuffer_get_length(bufferevent_get_input(c->bev));
    bufferevent_event_cb event_cb;
    void *arg;

    queue_refusal(c);
    enter(c, CONN_TAKES, HTTP_STALL_MS);
    c->excess = HTTP_WITHIN_LIMITS;
    set_received(c, c->received > unparsed ? c->received - unparsed : 0);
    discard_cb(c->bev, NULL);
    bufferevent_getcb(c->bev, NULL, NULL, &event_cb, &arg);
    bufferevent_setcb(c->bev, discard_cb, NULL, event_cb, arg);
    rd_assert(bufferevent_enable(c->bev, EV_READ | EV_WRITE) == 0);
}

/* ---- The sweep ---- */

static bool is_in_the_way(struct http_conn *c)
{
    if (!c->behind_since && unsent_of(c) >= HTTP_UNREAD_MAX) {
        c->behind_since = c->http->now;
    }
    return c->behind_since && c->http->now >= c->behind_since + HTTP_CROWDED_MS &&
           http_server_is_crowded(c->http);
}

/* A client still gets a moment to complete its request, or to read its answer. */
static bool is_drained(const struct http_conn *c)
{
    bool is_idle = c->patience_ms > HTTP_REQUEST_MS;
    mono_ms grace_ms = c->phase == CONN_ASKS ? HTTP_SWEEP_MS : HTTP_CROWDED_MS;

    return c->http->is_draining && c->phase != CONN_WAITS && c->due &&
           (is_idle || c->http->now + c->patience_ms >= c->due + grace_ms);
}

static bool is_overdue(struct http_conn *c)
{
    bool owes = c->phase == CONN_STREAMS ? unsent_of(c) > 0 : c->phase != CONN_WAITS;

    if (!owes) {
        c->due = 0;
    } else if (c->due == 0) {
        c->due = c->http->now + c->patience_ms;
    }
    return owes && c->http->now >= c->due;
}

/* With a full buffer nothing is read, so the request would stay open after its client has left. */
static bool hides_its_end(const struct http_conn *c)
{
    return c->http->config.body_max && (c->phase == CONN_WAITS || c->phase == CONN_STREAMS) &&
           bufferevent_get_enabled(c->bev) & EV_READ &&
           evbuffer_get_length(bufferevent_get_input(c->bev)) >= READ_AHEAD_MAX;
}

static void sweep_one(struct http_conn *c)
{
    struct http_server *h = c->http;

    if (is_let_go(c)) {
        conn_free(c);
    } else if (c->excess == HTTP_TOO_GREEDY || hides_its_end(c)) {
        h->refused++;
        turn_away(c, c->excess == HTTP_TOO_GREEDY ? HTTP_TOO_GREEDY : HTTP_TOO_FAR_AHEAD);
    } else if (excess_of(c, 0) && c->excess) { /* earlier refusals may have made room */
        h->refused++;
        refuse_body(c);
    } else if (is_overdue(c) || is_in_the_way(c) || is_drained(c)) {
        h->cut_off += c->phase != CONN_ASKS;
        turn_away(c, h->is_draining ? HTTP_STOPPING : HTTP_TOO_SLOW);
    }
}

/* The connection that has been sending a request, or taking its answer, for the longest time;
 * NULL: there is none. */
static struct http_conn *slowest(struct http_server *h)
{
    struct http_conn *found = NULL;
    struct http_conn *c;

    RB_FOREACH (c, http_conns, &h->conns) {
        if ((c->phase == CONN_ASKS || c->phase == CONN_TAKES) &&
            (!found || c->due - c->patience_ms < found->due - found->patience_ms)) {
            found = c;
        }
    }
    return found;
}

void conns_sweep(struct http_server *h)
{
    struct http_conn *next;

    for (struct http_conn *c = RB_MIN(http_conns, &h->conns); c; c = next) {
        next = RB_NEXT(http_conns, &h->conns, c);
        sweep_one(c);
    }
    struct http_conn *c;
    while (h->conns_count > h->config.connections_max && (c = slowest(h)) != NULL) {
        h->refused++;
        turn_away(c, HTTP_NO_ROOM);
    }
    h->sweep_now = false;
    h->sweep_at = h->conns_count ? h->now + HTTP_SWEEP_MS : UINT64_MAX;
}

void conns_reap(struct http_server *h)
{
    struct http_conn *next;

    for (struct http_conn *c = RB_MIN(http_conns, &h->conns); c; c = next) {
        next = RB_NEXT(http_conns, &h->conns, c);
        if (is_let_go(c)) {
            conn_free(c);
        }
    }
    h->conns_added = 0;
}

void conns_free(struct http_server *h)
{
    struct http_conn *next;

    for (struct http_conn *c = RB_MIN(http_conns, &h->conns); c; c = next) {
        next = RB_NEXT(http_conns, &h->conns, c);
        conn_free(c);
    }
}

void h2_turn(struct http_server *h)
{
    struct http_conn *next;
    for (struct http_conn *c = RB_MIN(http_conns, &h->conns); c; c = next) {
        next = RB_NEXT(http_conns, &h->conns, c);
        if (!c->session)
            continue;
        if (is_let_go(c)) {
            conn_free(c);
            continue;
        }
        if (c->woken && !c->ends && unsent_of(c) < HTTP_UNREAD_MAX) {
            struct buf out = BUF_INIT;
            c->woken = false;
            c->ends = !h->config.http2->write(c->session, &out, HTTP_UNREAD_MAX);
            c->woken |= out.size >= HTTP_UNREAD_MAX;
            if (out.size)
                bufferevent_write(c->bev, out.data, out.size);
            buf_done(&out);
        }
        if (c->ends && !unsent_of(c))
            conn_hang_up(c);
    }
}
