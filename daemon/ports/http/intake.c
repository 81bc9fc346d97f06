/* What a client sends: the choice of the protocol, requests, and their refusals. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>

#include "base/err.h"
#include "base/log.h"
#include "ports/http/host_names.h"
#include "ports/http/internal.h"

#define HTTP2_PREFACE "PRI * HTTP/2.0\r\n" /* the first line of the preface */
#define CONTINUE "HTTP/1.1 100 Continue\r\n\r\n"

enum { TLS_HANDSHAKE = 22 }; /* the first byte of a client with TLS */

/* ---- Refusals ---- */

static const struct http_refusal refusals[] = {
    [HTTP_MALFORMED] = {400, -RD_EINVALID, "the request is not valid HTTP/1.1"},
    [HTTP_AMBIGUOUS] = {400, -RD_EINVALID,
                        "the length of the body is unclear: send one Content-Length, or only "
                        "Transfer-Encoding: chunked"},
    [HTTP_UNKNOWN_METHOD] = {501, -RD_EINVALID, "raftd does not know this method"},
    [HTTP_UNKNOWN_EXPECT] = {417, -RD_EINVALID, "raftd knows only Expect: 100-continue"},
    [HTTP_NO_BODY] = {413, -RD_ETOO_LARGE, "this port is read-only: send no body"},
    [HTTP_FOREIGN_HOST] = {421, -RD_EINVALID,
                           "the header Host has a name that this host does not have: use "
                           "localhost or an IP address, or let the proxy send Host: localhost"},
    [HTTP_LONG_HEAD] =
        {400, -RD_EINVALID,
         "the path and the headers are above the limit of 8 KiB, or 15 KiB on the [api] port"},
    [HTTP_BAD_FRAMING] = {400, -RD_EINVALID,
                          "the request has more than 128 lines of headers, or broken chunks"},
    [HTTP_TOO_LARGE] = {413, -RD_ETOO_LARGE,
                        "the value is above the limit of 1 MiB, or has too many small chunks"},
    [HTTP_TOO_MANY] = {429, -RD_ETOO_MANY, "too many large requests are open: try again"},
    [HTTP_TOO_FAR_AHEAD] = {400, -RD_EINVALID,
                            "16 KiB were sent after a request that waits: use another "
                            "connection for further requests"},
    [HTTP_NO_ROOM] = {503, -RD_ENOT_READY, "too many connections are open: try again"},
    [HTTP_TOO_SLOW] = {408, -RD_ETIMEOUT,
                       "the request was not complete within 10 s: send it again"},
    [HTTP_STOPPING] = {503, -RD_ENOT_READY, "this raftd is stopping: ask again"},
};

/* Queues a refusal as the connection's last answer. An idle client gets none, because it would take
 * it for the answer to its next request. */
void intake_refuse(struct http_conn *c, enum http_request_error problem)
{
    struct buf json = BUF_INIT, text = BUF_INIT;

    c->http->refused_count += problem >= HTTP_LONG_HEAD && problem <= HTTP_NO_ROOM;
    if (c->phase != CONN_AWAITS_ANSWER && (c->phase != CONN_READS_REQUEST || !c->request)) {
        return;
    }
    int status = c->http->config.put_refusal(&refusals[problem], c->request_prefix, &json);
    buf_printf(&text,
               "HTTP/1.1 %d %s\r\nContent-Type: " HTTP_TYPE_JSON
               "\r\nContent-Length: %zu\r\nConnection: close\r\n\r\n%s",
               status, http_reason(status), json.size, buf_str(&json));
    http_conn_reserve_output(c, text.size);
    http_conn_put_output(c, text.data, text.size);
    buf_done(&json);
    buf_done(&text);
}

/* Refuses the request that is being read, and lets the connection end. The rest of a large body is
 * read and dropped, because most clients read the answer only when they have sent everything. */
static void refuse_request(struct http_conn *c, enum http_request_error problem)
{
    intake_refuse(c, problem);
    request_free(c->request);
    c->close_after_send = problem != HTTP_TOO_LARGE && problem != HTTP_TOO_MANY;
    http_conn_set_phase(c, c->close_after_send ? CONN_SENDS_ANSWER : CONN_DISCARDS);
}

/* ---- Log lines ---- */

/* Logs a wrong secret or token, with a rate limit per user. Users share the entries of that limit,
 * so no number of names or hosts can fill the log. */
void http_log_wrong_secret(const struct http_conn *c, const char *user)
{
    uint64_t limit_key =
        user ? log_limit_key(0, user, 0) % (LOG_LIMIT_ROWS - 1) + 1 : LOG_LIMIT_ROWS;
    char peer[SOCKET_TEXT_SIZE];
    uint32_t suppressed;

    if (c &&
        log_limit_allows(&c->http->bad_secret_log_limit, limit_key, mono_now_ms(), &suppressed)) {
        socket_format_peer(c->fd, peer, NULL);
        log_warning("api", "a client has sent a wrong secret or token",
                    LOG_STR("user", user ? user : "(unknown)"), LOG_STR("address", peer),
                    LOG_U64("suppressed", suppressed));
    }
}

/* Refuses a client that speaks TLS or HTTP/2 on a port without it, and logs advice, because such a
 * client shows its user only a timeout or an unhelpful error. */
static void refuse_protocol(struct http_conn *c, bool is_tls)
{
    char peer[SOCKET_TEXT_SIZE];
    uint32_t suppressed;

    if (log_limit_allows(&c->http->bad_protocol_log_limit, 1 + is_tls, mono_now_ms(),
                         &suppressed)) {
        socket_format_peer(c->fd, peer, NULL);
        log_warning("http",
                    is_tls ? "refused a client that speaks TLS on a port without TLS"
                           : "refused a client that speaks HTTP/2 or gRPC on the [http] port",
                    LOG_STR("address", peer),
                    LOG_STR("do", is_tls ? "write http:// there, or set https = yes here"
                                         : "give etcdctl the [api] port, or use HTTP/1.1"),
                    LOG_U64("suppressed", suppressed));
    }
    refuse_request(c, HTTP_MALFORMED);
}

/* ---- Requests ---- */

/* Limits the bytes that wait in the kernel, because no later answer can overtake them. Bytes that
 * are under way do not count, so a fast link stays fast. This fails for a Unix socket. */
static void keep_send_queue_short(const struct http_conn *c)
{
    const int bytes = 16 << 10;

    (void)setsockopt(c->fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
}

static void begin_http2_session(struct http_conn *c)
{
    const struct http_server_config *config = &c->http->config;
    struct http_conn *instead_of;

    if (!admission_admit_session(c, &instead_of)) {
        refuse_request(c, HTTP_NO_ROOM);
        return;
    }
    if (instead_of) {
        http_conn_close_after_send(instead_of);
        http_conn_schedule_flush(instead_of);
    }
    request_free(c->request);
    keep_send_queue_short(c);
    http_conn_set_phase(c, CONN_HTTP2);
    c->http2_session = config->http2->open(config->http2_arg, c);
}

/* Checks a connection's first bytes for the preface of HTTP/2 or a TLS handshake, and starts a
 * session or refuses the client. An incomplete first line is read again with the next bytes, so the
 * preface may come in parts. */
static void choose_protocol(struct http_conn *c, const struct cursor *in)
{
    size_t size = strlen(HTTP2_PREFACE);
    bool is_http2 = in->left >= size && memcmp(in->data, HTTP2_PREFACE, size) == 0;

    if (is_http2 && c->http->config.http2) {
        begin_http2_session(c);
    } else if (is_http2 || in->data[0] == TLS_HANDSHAKE) {
        refuse_protocol(c, !is_http2);
    }
}

static enum http_method parse_method(const char *name)
{
    enum http_method method = HTTP_DELETE;

    while (method != HTTP_OTHER && strcmp(http_verbs[method], name) != 0) {
        method--;
    }
    return method;
}

static void deliver_request(struct http_conn *c)
{
    struct http_server *h = c->http;
    struct http_request *r = c->request;

    h->request_count++;
    c->has_had_request = true;
    (void)http_try_promote_overflow(c, false);
    r->method = parse_method(r->message.method);
    http_conn_set_phase(c, CONN_AWAITS_ANSWER);
    r->handler_data = h->config.on_request(h->config.callback_arg, r);
}

static enum http_request_error read_message(struct http_conn *c, struct cursor *in)
{
    struct http_server *h = c->http;
    struct http_message *m = &c->request->message;
    enum http_request_error problem = message_read(m, in, h->config.body_max);

    h->request_bytes += m->bytes_read - c->request_bytes;
    c->request_bytes = m->bytes_read;
    if (problem || c->request_bytes <= HTTP_SMALL_MAX) {
        return problem;
    }
    h->transfer_turns_left = HTTP_PIECE_TURNS;
    return h->request_bytes > HTTP_MEMORY_MAX ? HTTP_TOO_MANY : HTTP_FINE;
}

void intake_parse_request(struct http_conn *c, struct cursor *in)
{
    if (!c->request) {
        c->request = request_new(c);
        if (c->has_had_request) {
            http_conn_set_phase(c, CONN_READS_REQUEST); /* restarts the timeout */
        }
        c->timeout_ms = HTTP_REQUEST_MS;
    }
    struct http_message *m = &c->request->message;
    if (m->bytes_read == 0) {
        size_t size = in->left < sizeof c->request_prefix ? in->left : sizeof c->request_prefix - 1;

        memcpy(c->request_prefix, in->data, size);
        c->request_prefix[size] = 0;
    }
    if (m->bytes_read == 0 && !c->has_had_request) {
        choose_protocol(c, in);
    }
    if (c->phase != CONN_READS_REQUEST) {
        return;
    }
    enum http_request_error problem = read_message(c, in);
    if (problem) {
        refuse_request(c, problem);
    } else if (m->parse_state == PART_DONE && c->checks_host_header &&
               !host_names_accept(c->http->config.accepted_host_names, message_header(m, "Host"))) {
        refuse_request(c, HTTP_FOREIGN_HOST);
    } else if (m->parse_state == PART_DONE) {
        deliver_request(c);
    } else if (m->expects_continue) {
        m->expects_continue = false;
        http_conn_reserve_output(c, strlen(CONTINUE));
        http_conn_put_output(c, CONTINUE, strlen(CONTINUE));
    }
}
