/* The answer to a request, whole or as a stream. */
#include <string.h>
#include <sys/socket.h>

#include "base/buf.h"
#include "base/check.h"
#include "ports/http/internal.h"
#include "ports/http/server.h"

enum {
    HEAD_MAX = 384, /* bytes of the head, without the headers of http_put_header() */
};

static const struct {
    int code;
    const char *text;
} reasons[] = {
    {200, "OK"},
    {304, "Not Modified"},
    {400, "Bad Request"},
    {401, "Unauthorized"},
    {403, "Forbidden"},
    {404, "Not Found"},
    {405, "Method Not Allowed"},
    {408, "Request Timeout"},
    {409, "Conflict"},
    {410, "Gone"},
    {412, "Precondition Failed"},
    {413, "Content Too Large"},
    {417, "Expectation Failed"},
    {421, "Misdirected Request"},
    {429, "Too Many Requests"},
    {500, "Internal Server Error"},
    {501, "Not Implemented"},
    {503, "Service Unavailable"},
    {507, "Insufficient Storage"},
};

const char *http_reason(int status)
{
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
        if (reasons[i].code == status) {
            return reasons[i].text;
        }
    }
    return "Unknown";
}

static void put_text(struct http_conn *c, const char *text)
{
    http_conn_put_output(c, text, strlen(text));
}

static void put_number(struct http_conn *c, uint64_t number)
{
    char digits[NUMBER_DIGITS_MAX];

    http_conn_put_output(c, digits, number_format(number, digits));
}

static const char *cached_date_header(struct http_server *h)
{
    time_t now = (time_t)(mono_wall_ms() / 1000);
    struct tm parts;

    if (now != h->date_header_time && gmtime_r(&now, &parts)) {
        h->date_header_time = now;
        (void)strftime(h->date_header, sizeof h->date_header, "Date: %a, %d %b %Y %H:%M:%S GMT\r\n",
                       &parts);
    }
    return h->date_header;
}

void http_put_header(struct http_request *r, const char *name, const char *value)
{
    buf_put_str(&r->reply_headers, name);
    buf_put_str(&r->reply_headers, ": ");
    buf_put_str(&r->reply_headers, value);
    buf_put_str(&r->reply_headers, "\r\n");
}

/* Queues the status line and the headers, except the length and the empty line. It reserves space
 * for `more` further bytes. */
static void put_status_and_headers(struct http_request *r, int status, const char *type,
                                   size_t more)
{
    struct http_conn *c = r->conn;

    c->close_after_send = !r->message.keeps_alive || r->http->is_draining;
    http_conn_reserve_output(c, HEAD_MAX + r->reply_headers.size + more);
    put_text(c, r->message.is_http_1_0 ? "HTTP/1.0 " : "HTTP/1.1 ");
    put_number(c, (uint64_t)status);
    put_text(c, " ");
    put_text(c, http_reason(status));
    put_text(c, "\r\nCache-Control: no-store\r\n");
    http_conn_put_output(c, r->reply_headers.data, r->reply_headers.size);
    if (type) {
        put_text(c, "Content-Type: ");
        put_text(c, type);
        put_text(c, "\r\n");
    }
    put_text(c, cached_date_header(r->http));
    if (c->close_after_send || r->message.is_http_1_0) {
        put_text(c, c->close_after_send ? "Connection: close\r\n" : "Connection: keep-alive\r\n");
    }
}

static void finish_request(struct http_request *r)
{
    if (r->conn) {
        http_conn_set_phase(r->conn, CONN_SENDS_ANSWER);
        http_conn_schedule_flush(r->conn);
    }
    request_free(r);
}

/* Queues Content-Length and the empty line that ends the head. HTTP/1.0 gets the length, too,
 * because a part of an answer would otherwise pass for the whole. */
static void put_content_length(struct http_conn *c, size_t size)
{
    put_text(c, "Content-Length: ");
    put_number(c, size);
    put_text(c, "\r\n\r\n");
}

void http_reply(struct http_request *r, int status, const char *type, const struct buf *body)
{
    struct http_conn *c = r->conn;
    size_t size = body && r->method != HTTP_OPTIONS ? body->size : 0;

    if (c) {
        put_status_and_headers(r, status, type, size);
        if (body || (status != 304 && r->method != HTTP_HEAD)) {
            put_content_length(c, size);
        } else {
            put_text(c, "\r\n");
        }
        if (size > 0 && http_reply_may_have_body(r)) {
            http_conn_put_output(c, body->data, size);
        }
    }
    finish_request(r);
}

void http_reply_truncated(struct http_request *r, int status, const char *type,
                          const struct buf *body)
{
    if (r->conn) {
        r->message.keeps_alive = false;
        put_status_and_headers(r, status, type, body->size);
        put_content_length(r->conn, body->size + 1);
        http_conn_put_output(r->conn, body->data, body->size);
    }
    finish_request(r);
}

void http_reply_begin(struct http_request *r, const char *type, size_t size)
{
    if (r->conn) {
        put_status_and_headers(r, 200, type, 0);
        put_content_length(r->conn, size);
        http_conn_set_phase(r->conn, CONN_STREAMS);
    }
}

void http_cancel_at_eof(struct http_request *r)
{
    if (r->conn) {
        r->conn->cancels_at_eof = true;
        http_conn_schedule_flush(r->conn);
    }
}

void http_abort_request(struct http_request *r)
{
    struct http_conn *c = r->conn;

    request_free(r);
    if (c) {
        http_conn_close(c);
    }
}

/* ---- Streams ---- */

/* Sets whether closing the socket resets the connection, which the kernel does even if the process
 * is killed. HTTP/1.0 has no chunks, so only a reset distinguishes a broken stream from one that
 * has ended. */
static void set_reset_at_close(const struct http_conn *c, bool resets)
{
    const struct linger linger = {.l_onoff = resets};

    (void)setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &linger, sizeof linger);
}

void http_stream_begin(struct http_request *r, const char *type)
{
    struct http_conn *c = r->conn;

    if (!c) {
        return;
    }
    if (r->message.is_http_1_0) {
        r->message.keeps_alive = false;
        set_reset_at_close(c, true);
    }
    put_status_and_headers(r, 200, type, 0);
    put_text(c, "X-Accel-Buffering: no\r\n"); /* otherwise nginx buffers the stream */
    put_text(c, r->message.is_http_1_0 ? "\r\n" : "Transfer-Encoding: chunked\r\n\r\n");
    r->is_chunked = !r->message.is_http_1_0 && http_reply_may_have_body(r);
    http_conn_set_phase(c, CONN_STREAMS);
}

void http_stream_begin_chunk(struct http_request *r, size_t size)
{
    char line[2 * sizeof size + 2];
    size_t at = sizeof line;

    if (!r->conn || !r->is_chunked) {
        return;
    }
    r->chunk_left = size;
    line[--at] = '\n';
    line[--at] = '\r';
    do {
        line[--at] = "0123456789abcdef"[size % 16];
        size /= 16;
    } while (size > 0);
    http_conn_reserve_output(r->conn, sizeof line);
    http_conn_put_output(r->conn, line + at, sizeof line - at);
}

void http_stream_put(struct http_request *r, const struct buf *chunk)
{
    if (!r->conn || chunk->size == 0 || !http_reply_may_have_body(r)) {
        return;
    }
    if (r->chunk_left == 0) {
        http_stream_begin_chunk(r, chunk->size);
    }
    http_conn_reserve_output(r->conn, chunk->size + 2);
    http_conn_put_output(r->conn, chunk->data, chunk->size);
    if (r->is_chunked) {
        rd_assert(chunk->size <= r->chunk_left);
        r->chunk_left -= chunk->size;
        put_text(r->conn, r->chunk_left ? "" : "\r\n");
    }
}

void http_stream_end(struct http_request *r)
{
    if (r->conn && r->is_chunked) {
        http_stream_begin_chunk(r, 0);
        put_text(r->conn, "\r\n");
    } else if (r->conn) {
        set_reset_at_close(r->conn, false);
    }
    finish_request(r);
}

void http_shrink_send_buffer(struct http_request *r)
{
    if (r->conn) {
        http_conn_shrink_send_buffer(r->conn);
    }
}

size_t http_unsent_bytes(const struct http_request *r)
{
    return r->conn ? http_conn_unsent_bytes(r->conn) : 0;
}
