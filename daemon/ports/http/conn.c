/* A connection: its phase, its buffers, and its end. */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "net/tunnel.h"
#include "ports/http/internal.h"

enum { SPARE_BYTES = 1 << 20, LITTLE_SEND_BUFFER = 16 << 10 };

void http_conn_set_timeout_check(struct http_conn *c, bool is_timed)
{
    if (is_timed && !c->needs_timeout_check) {
        TAILQ_INSERT_TAIL(&c->http->timeout_conns, c, timeout_link);
    } else if (!is_timed && c->needs_timeout_check) {
        TAILQ_REMOVE(&c->http->timeout_conns, c, timeout_link);
    }
    c->needs_timeout_check = is_timed;
}

void http_conn_schedule_flush(struct http_conn *c)
{
    http_conn_set_timeout_check(c, true);
    if (!c->needs_flush) {
        c->needs_flush = true;
        c->http->flush_queue_count++;
        TAILQ_INSERT_TAIL(&c->http->flush_queue, c, flush_link);
    }
}

void http_conn_cancel_flush(struct http_conn *c)
{
    if (c->needs_flush) {
        c->needs_flush = false;
        c->http->flush_queue_count--;
        TAILQ_REMOVE(&c->http->flush_queue, c, flush_link);
    }
}

void http_conn_set_phase(struct http_conn *c, enum conn_phase phase)
{
    c->phase = phase;
    c->timeout_ms = phase == CONN_READS_REQUEST ? c->http->config.idle_ms : HTTP_STALL_MS;
    c->timeout_start = 0;
    http_conn_set_timeout_check(c, true);
    http_conn_update_eviction(c, true);
    if (phase != CONN_AWAITS_ANSWER && phase != CONN_STREAMS) {
        c->http->request_bytes -= c->request_bytes;
        c->request_bytes = 0;
        c->cancels_at_eof = false;
    }
}

/* ---- Buffers: a connection has them only while they have bytes ---- */

void http_borrow_buffer(struct http_server *h, struct buf *b)
{
    if (!b->data && h->spare_bufs_count > 0) {
        *b = h->spare_bufs[--h->spare_bufs_count];
        h->spare_bytes -= b->capacity;
    }
}

void http_return_buffer(struct http_server *h, struct buf *b)
{
    if (!b->data) {
        return;
    }
    if (h->spare_bufs_count == HTTP_SPARES_MAX || b->capacity > HTTP_WRITE_MAX ||
        h->spare_bytes + b->capacity > SPARE_BYTES) {
        buf_done(b);
        return;
    }
    h->spare_bufs[h->spare_bufs_count++] = (struct buf){b->data, 0, b->capacity};
    h->spare_bytes += b->capacity;
    *b = (struct buf)BUF_INIT;
}

bool http_server_output_is_full(const struct http_server *h)
{
    return h->unsent_bytes > HTTP_MEMORY_MAX;
}

size_t http_conn_unsent_bytes(const struct http_conn *c)
{
    return c->out.size - c->out_sent;
}

void http_conn_reserve_output(struct http_conn *c, size_t size)
{
    if (c->out.size == 0) {
        http_borrow_buffer(c->http, &c->out);
        c->timeout_start = c->phase == CONN_READS_REQUEST ? c->timeout_start : 0;
    }
    buf_reserve(&c->out, size);
    http_conn_schedule_flush(c);
}

void http_conn_put_output(struct http_conn *c, const void *data, size_t size)
{
    buf_put(&c->out, data, size);
    c->http->unsent_bytes += size;
}

void http_conn_shrink_send_buffer(struct http_conn *c)
{
    (void)setsockopt(c->fd, SOL_SOCKET, SO_SNDBUF, &(int){LITTLE_SEND_BUFFER}, sizeof(int));
}

ssize_t http_conn_send(struct http_conn *c)
{
    size_t size = min_u64(http_conn_unsent_bytes(c), HTTP_WRITE_MAX);
    const uint8_t *data = c->out.data + c->out_sent;
    ssize_t n = c->tls_tunnel ? tunnel_write(c->tls_tunnel, data, size)
                              : send(c->fd, data, size, MSG_NOSIGNAL);

    c->is_socket_full = n < (ssize_t)size;
    return n < 0 && !c->tls_tunnel ? -errno : n;
}

/* ---- The end ---- */

static void end_session(struct http_conn *c)
{
    void *session = c->http2_session;

    if (session) {
        c->http2_session = NULL;
        c->http->config.http2->on_closed(session);
        c->is_read_paused = c->has_http2_output = false;
    }
}

void http_conn_close_after_send(struct http_conn *c)
{
    end_session(c);
    http_conn_set_phase(c, CONN_DISCARDS);
    c->close_after_send = true;
}

static void detach_request(struct http_conn *c)
{
    struct http_request *r = c->request;

    if (r && (c->phase == CONN_AWAITS_ANSWER || c->phase == CONN_STREAMS)) {
        http_set_backlog_bytes(r, 0);
        r->conn = NULL;
        c->request = NULL;
        c->http->config.on_client_gone(r->handler_data);
    } else if (r) {
        request_free(r);
    }
}

void http_conn_close(struct http_conn *c)
{
    struct http_server *h = c->http;

    if (http_conn_unsent_bytes(c) > 0 && !c->is_socket_full) {
        (void)http_conn_send(c);
    }
    detach_request(c);
    end_session(c);
    http_conn_cancel_flush(c);
    http_conn_set_timeout_check(c, false);
    http_conn_update_eviction(c, false);
    h->regular_conns_count -= !c->is_overflow;
    TAILQ_REMOVE(&h->conns, c, link);
    h->conns_count--;
    h->unsent_bytes -= http_conn_unsent_bytes(c);
    h->request_bytes -= c->request_bytes;
    (void)event_del(&c->read_event);
    (void)event_del(&c->write_event);
    if (c->tls_tunnel) {
        tunnel_release(c->tls_tunnel);
    } else {
        (void)close(c->fd);
    }
    buf_done(&c->in);
    http_return_buffer(h, &c->out);
    mem_free(c->user_data);
    mem_free(c);
}

/* ---- Accessors ---- */

int http_socket(const struct http_conn *c)
{
    return c->fd;
}

bool http_client_is_denied(const struct http_conn *c)
{
    return c->is_client_denied;
}

void *http_conn_user_data(struct http_conn *c, size_t size)
{
    if (!c->user_data) {
        c->user_data = mem_zalloc(size);
    }
    return c->user_data;
}
