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

void http_conn_set_timed(struct http_conn *c, bool is_timed)
{
    if (is_timed && !c->is_timed) {
        TAILQ_INSERT_TAIL(&c->http->timed, c, timed);
    } else if (!is_timed && c->is_timed) {
        TAILQ_REMOVE(&c->http->timed, c, timed);
    }
    c->is_timed = is_timed;
}

void http_conn_wake(struct http_conn *c)
{
    http_conn_set_timed(c, true);
    if (!c->is_ready) {
        c->is_ready = true;
        c->http->ready_count++;
        TAILQ_INSERT_TAIL(&c->http->ready, c, ready);
    }
}

void http_conn_clear_ready(struct http_conn *c)
{
    if (c->is_ready) {
        c->is_ready = false;
        c->http->ready_count--;
        TAILQ_REMOVE(&c->http->ready, c, ready);
    }
}

void http_conn_set_phase(struct http_conn *c, enum conn_phase phase)
{
    c->phase = phase;
    c->timeout_ms = phase == CONN_READS_REQUEST ? c->http->config.idle_ms : HTTP_STALL_MS;
    c->since = 0;
    http_conn_set_timed(c, true);
    http_conn_update_eviction(c, true);
    if (phase != CONN_AWAITS_ANSWER && phase != CONN_STREAMS) {
        c->http->received -= c->received;
        c->received = 0;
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
    return h->unsent > HTTP_MEMORY_MAX;
}

size_t http_conn_unsent(const struct http_conn *c)
{
    return c->out.size - c->sent;
}

void http_conn_reserve(struct http_conn *c, size_t size)
{
    if (c->out.size == 0) {
        http_borrow_buffer(c->http, &c->out);
        c->since = c->phase == CONN_READS_REQUEST ? c->since : 0;
    }
    buf_reserve(&c->out, size);
    http_conn_wake(c);
}

void http_conn_put(struct http_conn *c, const void *data, size_t size)
{
    buf_put(&c->out, data, size);
    c->http->unsent += size;
}

void http_conn_shrink_send_buffer(struct http_conn *c)
{
    (void)setsockopt(c->fd, SOL_SOCKET, SO_SNDBUF, &(int){LITTLE_SEND_BUFFER}, sizeof(int));
}

ssize_t http_conn_send(struct http_conn *c)
{
    size_t size = min_u64(http_conn_unsent(c), HTTP_WRITE_MAX);
    const uint8_t *data = c->out.data + c->sent;
    ssize_t n =
        c->tunnel ? tunnel_write(c->tunnel, data, size) : send(c->fd, data, size, MSG_NOSIGNAL);

    c->is_full = n < (ssize_t)size;
    return n < 0 && !c->tunnel ? -errno : n;
}

/* ---- The end ---- */

static void end_session(struct http_conn *c)
{
    void *session = c->session;

    if (session) {
        c->session = NULL;
        c->http->config.http2->closed(session);
        c->is_paused = c->session_has_more = false;
    }
}

void http_conn_dismiss(struct http_conn *c)
{
    end_session(c);
    http_conn_set_phase(c, CONN_DISCARDS);
    c->is_last = true;
}

static void end_request(struct http_conn *c)
{
    struct http_request *r = c->request;

    if (r && (c->phase == CONN_AWAITS_ANSWER || c->phase == CONN_STREAMS)) {
        http_set_backlog(r, 0);
        r->conn = NULL;
        c->request = NULL;
        c->http->config.on_gone(r->owner);
    } else if (r) {
        request_free(r);
    }
}

void http_conn_close(struct http_conn *c)
{
    struct http_server *h = c->http;

    if (http_conn_unsent(c) > 0 && !c->is_full) {
        (void)http_conn_send(c);
    }
    end_request(c);
    end_session(c);
    http_conn_clear_ready(c);
    http_conn_set_timed(c, false);
    http_conn_update_eviction(c, false);
    h->admitted -= !c->is_overflow;
    TAILQ_REMOVE(&h->conns, c, link);
    h->conns_count--;
    h->unsent -= http_conn_unsent(c);
    h->received -= c->received;
    (void)event_del(&c->readable);
    (void)event_del(&c->writable);
    if (c->tunnel) {
        tunnel_release(c->tunnel);
    } else {
        (void)close(c->fd);
    }
    buf_done(&c->in);
    http_return_buffer(h, &c->out);
    mem_free(c->memory);
    mem_free(c);
}

/* ---- Accessors ---- */

int http_socket(const struct http_conn *c)
{
    return c->fd;
}

bool http_is_denied(const struct http_conn *c)
{
    return c->is_denied;
}

void *http_connection_memory(struct http_conn *c, size_t size)
{
    if (!c->memory) {
        c->memory = mem_zalloc(size);
    }
    return c->memory;
}
