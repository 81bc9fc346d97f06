/* One request: what it says, its answer or stream, and its end if the client leaves. */
#include <ctype.h>
#include <event2/keyvalq_struct.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "base/log.h"
#include "base/mem.h"
#include "http/internal.h"
#include "net/socket.h"
#include "net/tunnel.h"

enum { LITTLE_SEND_BUFFER = 16 << 10 };

/* libevent is about to free the connection. It frees the request with it, or leaves the request
 * to us. */
static void closed_cb(struct evhttp_connection *connection, void *request)
{
    struct http_request *r = request;

    (void)connection;
    if (!evhttp_request_get_connection(r->req)) {
        evhttp_send_reply_end(r->req); /* frees the request */
    }
    r->req = NULL;
    r->conn->http->config.on_gone(r->owner);
}

/* It became complete before a sweep could turn it away. */
static void refuse_greedy(struct http_request *r)
{
    struct buf json = BUF_INIT;
    int status = conn_put_refusal(r->conn, &json);

    r->conn->http->refused++;
    conn_waits(r->conn);
    http_put_header(r, "Connection", "close");
    http_reply(r, status, HTTP_TYPE_JSON, &json);
    buf_done(&json);
}

void request_cb(struct evhttp_request *req, void *server)
{
    struct http_server *h = server;
    struct http_request *r = mem_zalloc(sizeof *r);

    h->requests++;
    r->req = req;
    r->conn = conns_find(h, req);
    if (r->conn->excess == HTTP_TOO_GREEDY) {
        refuse_greedy(r);
        return;
    }
    conn_waits(r->conn);
    evhttp_connection_set_closecb(evhttp_request_get_connection(req), closed_cb, r);
    r->owner = h->config.on_request(h->config.user, r);
}

/* ---- Reading ---- */

bool http_is_gone(const struct http_request *r)
{
    return !r->req;
}

enum http_method http_method(const struct http_request *r)
{
    static const enum evhttp_cmd_type commands[] = {
        [HTTP_GET] = EVHTTP_REQ_GET,         [HTTP_HEAD] = EVHTTP_REQ_HEAD,
        [HTTP_OPTIONS] = EVHTTP_REQ_OPTIONS, [HTTP_POST] = EVHTTP_REQ_POST,
        [HTTP_PUT] = EVHTTP_REQ_PUT,         [HTTP_DELETE] = EVHTTP_REQ_DELETE};
    enum http_method method = HTTP_DELETE;

    while (method != HTTP_OTHER && commands[method] != evhttp_request_get_command(r->req)) {
        method--;
    }
    return method;
}

bool http_wants_body(const struct http_request *r)
{
    return http_method(r) != HTTP_HEAD && http_method(r) != HTTP_OPTIONS;
}

const char *http_path(const struct http_request *r)
{
    const struct evhttp_uri *uri = evhttp_request_get_evhttp_uri(r->req);
    const char *path = uri ? evhttp_uri_get_path(uri) : NULL;

    return path ? path : "";
}

const char *http_query(const struct http_request *r)
{
    const char *text = evhttp_uri_get_query(evhttp_request_get_evhttp_uri(r->req));

    return text ? text : "";
}

const char *http_header(const struct http_request *r, const char *name)
{
    return evhttp_find_header(evhttp_request_get_input_headers(r->req), name);
}

bool http_header_next(const struct http_request *r, struct http_field *field)
{
    const struct evkeyval *last = field->place;
    const struct evkeyval *h =
        last ? TAILQ_NEXT(last, next) : TAILQ_FIRST(evhttp_request_get_input_headers(r->req));

    if (h) {
        *field = (struct http_field){h->key, h->value, h};
    }
    return h != NULL;
}

bool http_has_fragment(const struct http_request *r)
{
    return evhttp_uri_get_fragment(evhttp_request_get_evhttp_uri(r->req)) != NULL;
}

void http_take_body(struct http_request *r, struct buf *out)
{
    struct evbuffer *body = evhttp_request_get_input_buffer(r->req);
    size_t size = evbuffer_get_length(body);

    buf_reserve(out, size + 1);
    (void)evbuffer_remove(body, out->data + out->size, size);
    out->size += size;
}

/* Returns where it ended: before one of `ends`, or at the end of the text. */
static const char *unescape(const char *text, const char *ends, char plus, struct buf *out)
{
    while (!strchr(ends, *text)) {
        bool is_escape = *text == '%' && isxdigit((uint8_t)text[1]) && isxdigit((uint8_t)text[2]);

        buf_put_u8(out, is_escape ? (uint8_t)strtoul((const char[]){text[1], text[2], 0}, NULL, 16)
                                  : (uint8_t)(*text == '+' ? plus : *text));
        text += is_escape ? 3 : 1;
    }
    return text;
}

void http_unescape(const char *text, struct buf *out)
{
    (void)unescape(text, "", '+', out);
}

/* libevent's parser refuses a name without a value, and cuts a value at %00. */
bool http_query_next(const char **query, struct buf *name, struct buf *value)
{
    const char *begin = *query + strspn(*query, "&");

    name->size = value->size = 0;
    const char *end = unescape(begin, "&=", ' ', name);
    *query = *end == '=' ? unescape(end + 1, "&", ' ', value) : end;
    return *begin != 0;
}

bool http_query_has(const struct http_request *r, const char *name)
{
    struct buf found = BUF_INIT, value = BUF_INIT;
    const char *query = http_query(r);
    bool has = false;

    while (!has && http_query_next(&query, &found, &value)) {
        has = strcmp(buf_str(&found), name) == 0;
    }
    buf_done(&found);
    buf_done(&value);
    return has;
}

bool http_accepts(const struct http_request *r, const char *type)
{
    const char *accept = http_header(r, "Accept");
    size_t size = strlen(type);

    for (const char *p = accept ? accept : ""; *p; p += strcspn(p, ","), p += *p == ',') {
        p += strspn(p, " \t");
        if (strncasecmp(p, type, size) == 0 && strchr(",; \t", p[size])) {
            size_t length = strcspn(p, ",");
            return !(length >= 4 && memcmp(p + length - 4, ";q=0", 4) == 0);
        }
    }
    return false;
}

/* ---- Answers ---- */

void http_put_header(struct http_request *r, const char *name, const char *value)
{
    if (r->req) {
        rd_assert(evhttp_add_header(evhttp_request_get_output_headers(r->req), name, value) == 0);
    }
}

static void put_headers(struct http_request *r, const char *type)
{
    http_put_header(r, "Cache-Control", "no-store");
    if (type) {
        http_put_header(r, "Content-Type", type);
    }
    if (r->conn->http->is_draining) {
        http_put_header(r, "Connection", "close");
    }
}

/* libevent frees a piece only when all of it is sent, and only the unsent bytes are counted. */
static void add_in_pieces(struct evbuffer *to, const struct buf *from)
{
    enum { PIECE_BYTES = 63 << 10 }; /* with libevent's header, just below a power of two */

    for (size_t at = 0; at < from->size; at += PIECE_BYTES) {
        size_t rest = from->size - at;

        rd_assert(evbuffer_add(to, from->data + at, rest < PIECE_BYTES ? rest : PIECE_BYTES) == 0);
    }
}

/* libevent adds no Content-Length for HEAD or for HTTP/1.0, which nginx speaks by default. Without
 * it, a part of an answer would pass for the whole. */
static void put_body(struct http_request *r, const struct buf *body)
{
    char length[24];

    if (http_wants_body(r) && body->size > 0) {
        add_in_pieces(evhttp_request_get_output_buffer(r->req), body);
    }
    if (http_method(r) != HTTP_OPTIONS) {
        (void)snprintf(length, sizeof length, "%zu", body->size);
        http_put_header(r, "Content-Length", length);
    }
}

static void taken_cb(struct evhttp_request *req, void *conn)
{
    (void)req;
    conn_asks(conn);
}

/* Before the last bytes of the answer: from here on, libevent ends the request. */
static void let_go(struct http_request *r)
{
    evhttp_connection_set_closecb(evhttp_request_get_connection(r->req), NULL, NULL);
    evhttp_request_set_on_complete_cb(r->req, taken_cb, r->conn);
}

void http_reply(struct http_request *r, int status, const char *type, const struct buf *body)
{
    if (r->req) {
        put_headers(r, type);
        if (body) {
            put_body(r, body);
        }
        let_go(r);
        evhttp_send_reply(r->req, status, http_reason(status), NULL);
        conn_takes(r->conn);
    }
    mem_free(r);
}

void http_watch_end(struct http_request *r)
{
    if (r->req) {
        conn_watch_end(r->conn);
    }
}

void http_cut(struct http_request *r)
{
    static const struct sockaddr nowhere = {.sa_family = AF_UNSPEC};

    if (r->req) {
        struct evhttp_connection *connection = evhttp_request_get_connection(r->req);

        if (r->ends_by_close) { /* resets TCP, before libevent shuts it down in order */
            (void)connect(bufferevent_getfd(r->conn->bev), &nowhere, sizeof nowhere);
        }
        evhttp_connection_set_closecb(connection, NULL, NULL);
        evhttp_connection_free(connection); /* with its request */
    }
    mem_free(r);
}

/* ---- Streams ---- */

/* HTTP/1.0 has no chunks. To keep such a connection, libevent would announce an empty body. */
static void ignore_keep_alive(struct http_request *r)
{
    const char *wish = http_header(r, "Connection");

    if (wish && evutil_ascii_strcasecmp(wish, "close") != 0) {
        (void)evhttp_remove_header(evhttp_request_get_input_headers(r->req), "Connection");
    }
}

/* Without chunks, only a reset tells a stream that broke off from one that has ended. The kernel
 * sends it even if the process is killed. */
static void set_reset_at_close(struct http_request *r, bool resets)
{
    const struct linger linger = {.l_onoff = resets};

    if (r->ends_by_close) {
        (void)setsockopt(bufferevent_getfd(r->conn->bev), SOL_SOCKET, SO_LINGER, &linger,
                         sizeof linger);
    }
}

void http_stream_begin(struct http_request *r, const char *type)
{
    if (r->req) {
        ignore_keep_alive(r);
        conn_streams(r->conn);
        put_headers(r, type);
        http_put_header(r, "X-Accel-Buffering", "no"); /* or nginx holds the stream back */
        evhttp_send_reply_start(r->req, 200, "OK");
        r->ends_by_close =
            !evhttp_find_header(evhttp_request_get_output_headers(r->req), "Transfer-Encoding");
        set_reset_at_close(r, true);
    }
}

void http_stream_put(struct http_request *r, const struct buf *chunk)
{
    if (r->req) {
        add_in_pieces(r->conn->http->chunk, chunk);
        evhttp_send_reply_chunk(r->req, r->conn->http->chunk);
    }
}

void http_stream_end(struct http_request *r)
{
    if (r->req) {
        set_reset_at_close(r, false);
        let_go(r);
        evhttp_send_reply_end(r->req);
        conn_takes(r->conn);
    }
    mem_free(r);
}

void http_buffer_little(struct http_request *r)
{
    const int size = LITTLE_SEND_BUFFER;

    if (r->req) {
        (void)setsockopt(bufferevent_getfd(r->conn->bev), SOL_SOCKET, SO_SNDBUF, &size,
                         sizeof size);
    }
}

size_t http_unsent(const struct http_request *r)
{
    return r->req ? evbuffer_get_length(bufferevent_get_output(r->conn->bev)) : 0;
}

int http_socket(const struct http_conn *c)
{
    return c->tunnel ? tunnel_socket(c->tunnel) : bufferevent_getfd(c->bev);
}

void *http_connection_memory(struct http_conn *c, size_t size)
{
    if (!c->memory) {
        c->memory = mem_zalloc(size);
    }
    return c->memory;
}

/* Users share the rows of the limit, so no number of names or hosts can fill the log. */
void http_log_wrong_secret(const struct http_conn *c, const char *user)
{
    uint64_t row = user ? log_limit_key(0, user, 0) % (LOG_LIMIT_ROWS - 1) + 1 : LOG_LIMIT_ROWS;
    struct sockaddr_storage from = {.ss_family = AF_UNSPEC};
    socklen_t size = sizeof from;
    char peer[SOCKET_TEXT_SIZE] = "unix", host[SOCKET_HOST_SIZE];
    uint32_t suppressed;

    if (!c || !log_limit_allows(&c->http->log_limit, row, mono_now_ms(), &suppressed)) {
        return;
    }
    (void)getpeername(bufferevent_getfd(c->bev), (struct sockaddr *)&from, &size);
    if (from.ss_family != AF_UNIX) {
        socket_text((struct sockaddr *)&from, peer, host);
    }
    log_warning("api", "a client has sent a wrong secret or token",
                LOG_STR("user", user ? user : "(unknown)"),
                LOG_STR("address", c->tunnel ? tunnel_peer(c->tunnel) : peer),
                LOG_U64("suppressed", suppressed));
}
struct http_conn *http_conn_of(const struct http_request *r)
{
    return r->req ? r->conn : NULL;
}
