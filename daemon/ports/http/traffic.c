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
static size_t max_bytes_to_read(const struct http_conn *c)
{
    if (c->input_ended || c->is_read_paused ||
        (c->tls_tunnel && tunnel_is_handshaking(c->tls_tunnel))) {
        return 0;
    }
    if (c->phase == CONN_HTTP2) {
        return http_conn_unsent_bytes(c) < HTTP_UNREAD_MAX ? HTTP_READ_MAX : 0;
    }
    if (c->phase == CONN_DISCARDS) {
        return HTTP_READ_MAX;
    }
    uint64_t body =
        c->phase == CONN_READS_REQUEST && c->request ? c->request->message.body_bytes_left : 0;
    return body > HTTP_READ_AHEAD_MAX ? min_u64(body, HTTP_READ_MAX)
                                      : HTTP_READ_AHEAD_MAX - c->in.size;
}

static void set_event_enabled(struct event *e, bool *is_added, bool is_wanted)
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
        intake_parse_request(c, &in);
    }
    if (c->phase == CONN_HTTP2) {
        c->timeout_start = http_conn_unsent_bytes(c) ? c->timeout_start : 0;
        c->http->config.http2->read(c->http2_session, in.data, in.left);
        http2_schedule_write(c);
    }
    if (in.left == 0 || c->phase == CONN_HTTP2 || c->phase == CONN_DISCARDS) {
        buf_done(&c->in);
    } else if (has_kept) {
        buf_drop_front(&c->in, c->in.size - in.left);
    } else {
        buf_put(&c->in, in.data, in.left);
    }
}

static ssize_t receive_bytes(struct http_conn *c, size_t size)
{
    if (c->tls_tunnel) {
        return tunnel_read(c->tls_tunnel, c->http->read_buffer, size);
    }
    ssize_t n = recv(c->fd, c->http->read_buffer, size, 0);
    return n < 0 ? -errno : n;
}

/* Returns true if TLS has buffered input that was not read yet, for which the socket does not
 * become readable. */
static bool has_buffered_tls_input(const struct http_conn *c)
{
    return c->has_read_event && c->tls_tunnel && tunnel_has_pending_input(c->tls_tunnel);
}

/* Reads from a connection whose socket is readable. An error counts as the end of the input, so
 * that a request is carried out even if its client has left. */
static void readable_cb(evutil_socket_t fd, short what, void *conn)
{
    struct http_conn *c = conn;
    struct http_server *h = c->http;
    size_t size = min_u64(max_bytes_to_read(c),
                          h->bytes_read_in_turn < TURN_BYTES ? HTTP_READ_MAX : READ_LITTLE);

    (void)fd;
    (void)what;
    if (size > 0) {
        ssize_t n = receive_bytes(c, size);
        if (n > 0) {
            h->bytes_read_in_turn += (size_t)n;
            consume_input(c, h->read_buffer, (size_t)n);
        }
        c->input_ended = n == 0 || (n < 0 && n != -EAGAIN && n != -EINTR);
        h->transfer_turns_left = n == HTTP_READ_MAX ? HTTP_PIECE_TURNS : h->transfer_turns_left;
    }
    if (max_bytes_to_read(c) == 0) {
        set_event_enabled(&c->read_event, &c->has_read_event, false);
    }
    if (!c->has_read_event || has_buffered_tls_input(c)) {
        http_conn_schedule_flush(c);
    }
}

/* ---- Writing ---- */

static void writable_cb(evutil_socket_t fd, short what, void *conn)
{
    struct http_conn *c = conn;

    (void)fd;
    (void)what;
    c->is_socket_full = false;
    http_conn_schedule_flush(c);
}

/* Moves the unsent output into a buffer of its own size. The memory limit counts only unsent bytes,
 * so the buffer must not be much larger than they are. */
static void compact_output_buffer(struct http_conn *c)
{
    struct buf rest = BUF_INIT;

    buf_put(&rest, c->out.data + c->out_sent, http_conn_unsent_bytes(c));
    http_return_buffer(c->http, &c->out);
    c->out = rest;
    c->out_sent = 0;
}

/* Sends as much of the output as the socket accepts. Returns false if the connection is broken. */
static bool send_pending_output(struct http_conn *c)
{
    struct http_server *h = c->http;
    ssize_t n = http_conn_send(c);

    if (n < 0) {
        return n == -EAGAIN || n == -EINTR;
    }
    if (http_conn_unsent_bytes(c) >= HTTP_UNREAD_MAX) {
        h->transfer_turns_left = HTTP_PIECE_TURNS;
    }
    c->out_sent += (size_t)n;
    h->unsent_bytes -= (size_t)n;
    c->slow_reader_since = http_conn_unsent_bytes(c) < HTTP_UNREAD_MAX ? 0 : c->slow_reader_since;
    c->timeout_start = c->phase == CONN_STREAMS || c->phase == CONN_HTTP2 ? 0 : c->timeout_start;
    if (c->out_sent >= c->out.size / 4) {
        compact_output_buffer(c);
    }
    return true;
}

/* ---- HTTP/2 ---- */

void http2_schedule_write(struct http_conn *c)
{
    c->has_http2_output = true;
    http_conn_schedule_flush(c);
}

void http2_set_read_paused(struct http_conn *c, bool is_paused)
{
    if (c->is_read_paused != is_paused) {
        c->is_read_paused = is_paused;
        http_conn_schedule_flush(c);
    }
}

static void collect_session_output(struct http_conn *c)
{
    struct http_server *h = c->http;
    size_t before = c->out.size;
    size_t room = c->out_sent + HTTP_UNREAD_MAX;

    http_borrow_buffer(h, &c->out);
    c->has_http2_output = false;
    bool goes_on = h->config.http2->write(c->http2_session, &c->out, room);
    c->has_http2_output |= c->out.size >= room;
    h->unsent_bytes += c->out.size - before;
    c->timeout_start = before == 0 && c->out.size > 0 ? 0 : c->timeout_start;
    if (c->out.size == 0) {
        http_return_buffer(h, &c->out);
    }
    if (!goes_on) {
        http_conn_close_after_send(c);
    }
}

/* ---- The step of a turn ---- */

/* Returns true if a client whose request waits has filled the read-ahead buffer. Nothing more is
 * read then, so the request would stay open after the client has left. */
static bool is_read_ahead_full(const struct http_conn *c)
{
    return c->cancels_at_eof && c->http->config.body_max && c->in.size >= HTTP_READ_AHEAD_MAX;
}

/* Moves the connection to its next phase if its output is sent. Returns false if it has to be
 * closed. */
static bool advance_conn_phase(struct http_conn *c)
{
    bool is_sent = http_conn_unsent_bytes(c) == 0;

    if (c->phase == CONN_SENDS_ANSWER && is_sent) {
        if (c->close_after_send) {
            return false;
        }
        http_conn_set_phase(c, CONN_READS_REQUEST);
        if (c->in.size > 0) {
            consume_input(c, NULL, 0);
        }
    }
    if (c->phase == CONN_DISCARDS && is_sent && c->close_after_send) {
        if (c->tls_tunnel) {
            return false; /* the tunnel lingers by itself */
        }
        /* close() would reset the connection if the client still sends, and destroy the last
         * bytes. */
        (void)shutdown(c->fd, SHUT_WR);
        c->close_after_send = false;
    }
    if (is_read_ahead_full(c)) {
        intake_refuse(c, HTTP_TOO_FAR_AHEAD);
        return false;
    }
    return !c->input_ended ||
           !(c->cancels_at_eof || c->phase == CONN_READS_REQUEST || c->phase == CONN_HTTP2 ||
             (c->phase == CONN_DISCARDS && http_conn_unsent_bytes(c) == 0));
}

static void flush_connection(struct http_conn *c)
{
    if (c->http2_session && c->has_http2_output && http_conn_unsent_bytes(c) < HTTP_UNREAD_MAX) {
        collect_session_output(c);
    }
    http_conn_cancel_flush(c);
    bool had_no_room =
        http_conn_unsent_bytes(c) >= HTTP_UNREAD_MAX || http_server_output_is_full(c->http);
    bool sends = http_conn_unsent_bytes(c) > 0 && !c->is_socket_full;
    if ((sends && !send_pending_output(c)) || !advance_conn_phase(c)) {
        http_conn_close(c);
        return;
    }
    set_event_enabled(&c->read_event, &c->has_read_event, max_bytes_to_read(c) > 0);
    set_event_enabled(&c->write_event, &c->has_write_event, c->is_socket_full);
    if (has_buffered_tls_input(c)) {
        event_active(&c->read_event, EV_READ, 0);
    }
    /* Another turn follows at once: for the connection's next bytes, or for a stream that waits for
     * room. */
    if (!c->is_socket_full &&
        (http_conn_unsent_bytes(c) > 0 || c->has_http2_output || (sends && had_no_room))) {
        http_conn_cancel_flush(c);
        event_active(&c->write_event, EV_WRITE, 0);
    }
}

void http_server_flush(struct http_server *h)
{
    for (uint32_t n = h->flush_queue_count; n > 0 && h->flush_queue_count > 0; n--) {
        flush_connection(TAILQ_FIRST(&h->flush_queue));
    }
}

static void on_tls_state_changed(void *conn)
{
    http_conn_schedule_flush(conn);
}

struct http_conn *traffic_new_connection(struct http_server *h, int fd, bool is_tcp)
{
    struct http_conn *c = mem_alloc(sizeof *c);

    *c = (struct http_conn){
        .http = h, .fd = fd, .phase = CONN_READS_REQUEST, .timeout_ms = HTTP_REQUEST_MS};
    if (is_tcp) { /* the client may have connected before an inherited listener was tuned */
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    }
    if (is_tcp && h->tls_tunnels) {
        c->tls_tunnel = tunnels_accept(h->tls_tunnels, fd, on_tls_state_changed, c);
    }
    if (c->tls_tunnel && h->config.body_max == 0) { /* a read-only port has only small answers */
        http_conn_shrink_send_buffer(c);
    }
    rd_assert(!event_assign(&c->read_event, h->base, fd, EV_READ | EV_PERSIST, readable_cb, c));
    rd_assert(!event_assign(&c->write_event, h->base, fd, EV_WRITE | EV_PERSIST, writable_cb, c));
    set_event_enabled(&c->read_event, &c->has_read_event, !c->tls_tunnel);
    TAILQ_INSERT_TAIL(&h->conns, c, link);
    h->conns_count++;
    c->is_overflow = h->config.overflow_max && h->regular_conns_count >= h->config.connections_max;
    h->regular_conns_count += !c->is_overflow;
    h->hit_connection_limit |= c->is_overflow;
    c->checks_host_header = is_tcp && h->config.accepted_host_names;
    http_conn_set_timeout_check(c, true);
    http_conn_update_eviction(c, true);
    return c;
}
