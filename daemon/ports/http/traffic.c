/* Reads and writes connections, and takes them from one phase to the next. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "net/tunnel.h"
#include "ports/http/internal.h"

enum {
    TURN_BYTES = 1 << 20, /* after this many bytes in a turn, each connection reads only a little */
    READ_LITTLE = 4 << 10,
};

/* ---- Reading ---- */

/* Returns how many bytes may be read from the connection now. */
static size_t read_allowance(const struct http_conn *c)
{
    if (c->input_ended || c->is_paused || (c->tunnel && tunnel_is_handshaking(c->tunnel))) {
        return 0;
    }
    if (c->phase == CONN_HTTP2) {
        return http_conn_unsent(c) < HTTP_UNREAD_MAX ? HTTP_READ_MAX : 0;
    }
    if (c->phase == CONN_DISCARDS) {
        return HTTP_READ_MAX;
    }
    uint64_t body = c->phase == CONN_READS_REQUEST && c->request ? c->request->message.left : 0;
    return body > HTTP_READ_AHEAD_MAX ? min_u64(body, HTTP_READ_MAX)
                                      : HTTP_READ_AHEAD_MAX - c->in.size;
}

static void set_event(struct event *e, bool *is_added, bool is_wanted)
{
    if (*is_added != is_wanted) {
        *is_added = is_wanted;
        (void)(is_wanted ? event_add(e, NULL) : event_del(e));
    }
}

/* Passes the bytes in c->in, followed by `data`, to the request parser or the HTTP/2 session. Bytes
 * that cannot be used yet stay in c->in. */
static void consume_input(struct http_conn *c, const uint8_t *data, size_t size)
{
    bool has_kept = c->in.size > 0;

    if (has_kept) {
        buf_put(&c->in, data, size);
    }
    struct cursor in = has_kept ? cursor_over(c->in.data, c->in.size) : cursor_over(data, size);
    if (c->phase == CONN_READS_REQUEST) {
        intake_read(c, &in);
    }
    if (c->phase == CONN_HTTP2) {
        c->since = http_conn_unsent(c) ? c->since : 0;
        c->http->config.http2->read(c->session, in.data, in.left);
        http2_wake(c);
    }
    if (in.left == 0 || c->phase == CONN_HTTP2 || c->phase == CONN_DISCARDS) {
        buf_done(&c->in);
    } else if (has_kept) {
        buf_drop(&c->in, c->in.size - in.left);
    } else {
        buf_put(&c->in, in.data, in.left);
    }
}

static ssize_t receive(struct http_conn *c, size_t size)
{
    if (c->tunnel) {
        return tunnel_read(c->tunnel, c->http->read_buffer, size);
    }
    ssize_t n = recv(c->fd, c->http->read_buffer, size, 0);
    return n < 0 ? -errno : n;
}

/* Returns true if TLS has buffered input that was not read yet, for which the socket does not
 * become readable. */
static bool has_pending(const struct http_conn *c)
{
    return c->is_reading && c->tunnel && tunnel_has_pending(c->tunnel);
}

/* Reads from a connection whose socket is readable. An error counts as the end of the input, so
 * that a request is carried out even if its client has left. */
static void readable_cb(evutil_socket_t fd, short what, void *conn)
{
    struct http_conn *c = conn;
    struct http_server *h = c->http;
    size_t size =
        min_u64(read_allowance(c), h->turn_bytes < TURN_BYTES ? HTTP_READ_MAX : READ_LITTLE);

    (void)fd;
    (void)what;
    if (size > 0) {
        ssize_t n = receive(c, size);
        if (n > 0) {
            h->turn_bytes += (size_t)n;
            consume_input(c, h->read_buffer, (size_t)n);
        }
        c->input_ended = n == 0 || (n < 0 && n != -EAGAIN && n != -EINTR);
        h->turns_needed = n == HTTP_READ_MAX ? HTTP_PIECE_TURNS : h->turns_needed;
    }
    if (read_allowance(c) == 0) {
        set_event(&c->readable, &c->is_reading, false);
    }
    if (!c->is_reading || has_pending(c)) {
        http_conn_wake(c);
    }
}

/* ---- Writing ---- */

static void writable_cb(evutil_socket_t fd, short what, void *conn)
{
    struct http_conn *c = conn;

    (void)fd;
    (void)what;
    c->is_full = false;
    http_conn_wake(c);
}

/* Moves the unsent output into a buffer of its own size. The memory limit counts only unsent bytes,
 * so the buffer must not be much larger than they are. */
static void shrink_out(struct http_conn *c)
{
    struct buf rest = BUF_INIT;

    buf_put(&rest, c->out.data + c->sent, http_conn_unsent(c));
    http_return_buffer(c->http, &c->out);
    c->out = rest;
    c->sent = 0;
}

/* Sends as much of the output as the socket accepts. Returns false if the connection is broken. */
static bool send_out(struct http_conn *c)
{
    struct http_server *h = c->http;
    ssize_t n = http_conn_send(c);

    if (n < 0) {
        return n == -EAGAIN || n == -EINTR;
    }
    if (http_conn_unsent(c) >= HTTP_UNREAD_MAX) {
        h->turns_needed = HTTP_PIECE_TURNS;
    }
    c->sent += (size_t)n;
    h->unsent -= (size_t)n;
    c->behind_since = http_conn_unsent(c) < HTTP_UNREAD_MAX ? 0 : c->behind_since;
    c->since = c->phase == CONN_STREAMS || c->phase == CONN_HTTP2 ? 0 : c->since;
    if (c->sent >= c->out.size / 4) {
        shrink_out(c);
    }
    return true;
}

/* ---- HTTP/2 ---- */

void http2_wake(struct http_conn *c)
{
    c->session_has_more = true;
    http_conn_wake(c);
}

void http2_pause(struct http_conn *c, bool is_paused)
{
    if (c->is_paused != is_paused) {
        c->is_paused = is_paused;
        http_conn_wake(c);
    }
}

static void collect_session_output(struct http_conn *c)
{
    struct http_server *h = c->http;
    size_t before = c->out.size;
    size_t room = c->sent + HTTP_UNREAD_MAX;

    http_borrow_buffer(h, &c->out);
    c->session_has_more = false;
    bool goes_on = h->config.http2->write(c->session, &c->out, room);
    c->session_has_more |= c->out.size >= room;
    h->unsent += c->out.size - before;
    c->since = before == 0 && c->out.size > 0 ? 0 : c->since;
    if (c->out.size == 0) {
        http_return_buffer(h, &c->out);
    }
    if (!goes_on) {
        http_conn_dismiss(c);
    }
}

/* ---- The step of a turn ---- */

/* Returns true if a client whose request waits has filled the read-ahead buffer. Nothing more is
 * read then, so the request would stay open after the client has left. */
static bool is_too_far_ahead(const struct http_conn *c)
{
    return c->cancels_at_eof && c->http->config.body_max && c->in.size >= HTTP_READ_AHEAD_MAX;
}

/* Moves the connection to its next phase if its output is sent. Returns false if it has to be
 * closed. */
static bool advance(struct http_conn *c)
{
    bool is_sent = http_conn_unsent(c) == 0;

    if (c->phase == CONN_SENDS_ANSWER && is_sent) {
        if (c->is_last) {
            return false;
        }
        http_conn_set_phase(c, CONN_READS_REQUEST);
        if (c->in.size > 0) {
            consume_input(c, NULL, 0);
        }
    }
    if (c->phase == CONN_DISCARDS && is_sent && c->is_last) {
        if (c->tunnel) {
            return false; /* the tunnel lingers by itself */
        }
        /* close() would reset the connection if the client still sends, and destroy the last
         * bytes. */
        (void)shutdown(c->fd, SHUT_WR);
        c->is_last = false;
    }
    if (is_too_far_ahead(c)) {
        intake_refuse(c, HTTP_TOO_FAR_AHEAD);
        return false;
    }
    return !c->input_ended ||
           !(c->cancels_at_eof || c->phase == CONN_READS_REQUEST || c->phase == CONN_HTTP2 ||
             (c->phase == CONN_DISCARDS && http_conn_unsent(c) == 0));
}

static void step(struct http_conn *c)
{
    if (c->session && c->session_has_more && http_conn_unsent(c) < HTTP_UNREAD_MAX) {
        collect_session_output(c);
    }
    http_conn_clear_ready(c);
    bool had_no_room =
        http_conn_unsent(c) >= HTTP_UNREAD_MAX || http_server_output_is_full(c->http);
    bool sends = http_conn_unsent(c) > 0 && !c->is_full;
    if ((sends && !send_out(c)) || !advance(c)) {
        http_conn_close(c);
        return;
    }
    set_event(&c->readable, &c->is_reading, read_allowance(c) > 0);
    set_event(&c->writable, &c->is_writing, c->is_full);
    if (has_pending(c)) {
        event_active(&c->readable, EV_READ, 0);
    }
    /* Another turn follows at once: for the connection's next bytes, or for a stream that waits for
     * room. */
    if (!c->is_full && (http_conn_unsent(c) > 0 || c->session_has_more || (sends && had_no_room))) {
        http_conn_clear_ready(c);
        event_active(&c->writable, EV_WRITE, 0);
    }
}

void http_server_flush(struct http_server *h)
{
    for (uint32_t n = h->ready_count; n > 0 && h->ready_count > 0; n--) {
        step(TAILQ_FIRST(&h->ready));
    }
}

static void tunnel_changed(void *conn)
{
    http_conn_wake(conn);
}

struct http_conn *traffic_open(struct http_server *h, int fd, bool is_tcp)
{
    struct http_conn *c = mem_alloc(sizeof *c);

    *c = (struct http_conn){
        .http = h, .fd = fd, .phase = CONN_READS_REQUEST, .timeout_ms = HTTP_REQUEST_MS};
    if (is_tcp) { /* the client may have connected before an inherited listener was tuned */
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    }
    if (is_tcp && h->tunnels) {
        c->tunnel = tunnels_accept(h->tunnels, fd, tunnel_changed, c);
    }
    if (c->tunnel && h->config.body_max == 0) { /* a read-only port has only small answers */
        http_conn_shrink_send_buffer(c);
    }
    rd_assert(!event_assign(&c->readable, h->base, fd, EV_READ | EV_PERSIST, readable_cb, c));
    rd_assert(!event_assign(&c->writable, h->base, fd, EV_WRITE | EV_PERSIST, writable_cb, c));
    set_event(&c->readable, &c->is_reading, !c->tunnel);
    TAILQ_INSERT_TAIL(&h->conns, c, link);
    h->conns_count++;
    c->is_overflow = h->config.overflow_max && h->admitted >= h->config.connections_max;
    h->admitted += !c->is_overflow;
    h->was_full |= c->is_overflow;
    c->checks_host = is_tcp && h->config.host_names;
    http_conn_set_timed(c, true);
    http_conn_update_eviction(c, true);
    return c;
}
