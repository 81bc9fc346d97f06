/* server.h - an HTTP/1.1 server: listeners, connections and their limits, HTTPS, answers and
 * streams. The [http] port and the [api] port each have one.
 *
 * Threads: loop thread only.
 *
 * Limits: a request is limited by `body_max` and by bounds.h.
 * If more than `connections_max` connections are open, the server closes the one of HTTP/1.1 that
 * has been idle, sending a request or reading an answer for the longest time. If there is none, up
 * to `overflow_max` new ones stay as overflow connections, to which the server's user gives nothing
 * long-lived. Beyond that, a new connection with HTTP/2 is refused before its handshake. From time
 * to time it replaces an idle overflow connection instead.
 * A client is also disconnected if it does not send a whole request within HTTP_REQUEST_MS, does
 * not take a whole answer within HTTP_STALL_MS, or reads nothing of a stream for HTTP_STALL_MS.
 * While open requests have more than HTTP_MEMORY_MAX bytes, one above HTTP_SMALL_MAX is refused.
 * While unsent answers have more, a client that leaves HTTP_UNREAD_MAX bytes unread for
 * HTTP_CROWDED_MS is disconnected.
 *
 * Errors: a client that is disconnected within a request gets a refusal first. So does one that
 * sends bytes that are not HTTP, an unknown method, or a body whose length is unclear. A client
 * that has closed its sending side still gets its answer, unless http_cancel_at_eof() was called.
 *
 * HTTPS: runs through a tunnel (net/tunnel.h), with the same limits. The handshake counts as part
 * of the first request. Unix sockets have no HTTPS.
 *
 * Ownership: a request exists from `on_request` until http_reply(), http_stream_end() or
 * http_abort_request(), even if its client is gone. */
#ifndef RAFTD_PORTS_HTTP_SERVER_H
#define RAFTD_PORTS_HTTP_SERVER_H

#include <stdint.h>

#include "base/buf.h"
#include "base/mono.h"
#include "net/unix_socket.h"
#include "ports/http/bounds.h"

struct event_base;
struct http2_handler;
struct http_conn;
struct http_server;
struct http_request;
struct tls_context;

enum {
    HTTP_REQUEST_MS = 10000,
    HTTP_STALL_MS = 10000,
    HTTP_CROWDED_MS = 1000,
    HTTP_UNREAD_MAX = 64 << 10,
    HTTP_SMALL_MAX = 16 << 10,
    HTTP_MEMORY_MAX = 64 << 20,
    HTTP_LISTEN_MAX = 8,
};

#define HTTP_TYPE_TEXT "text/plain; charset=utf-8"
#define HTTP_TYPE_METRICS "text/plain; version=0.0.4; charset=utf-8"
#define HTTP_TYPE_JSON "application/json"
#define HTTP_TYPE_NDJSON "application/x-ndjson"
#define HTTP_TYPE_EVENTS "text/event-stream"

struct http_listen {
    uint32_t count;
    const char *addresses[HTTP_LISTEN_MAX]; /* "host:port" or "unix:/path" */
    uint32_t fds_count; /* sockets that are already bound; the server takes ownership */
    int inherited_fds[HTTP_LISTEN_MAX];
    /* without a path. Its `option` is also used for TCP addresses */
    struct unix_socket_config unix_socket;
};

struct http_refusal { /* of a request that the server's user has not seen, or cannot answer */
    int status;
    int code; /* negative RD_E... */
    const char *why;
};

struct http_client_filter {
    /* Gets each new TCP connection, and must pass it to http_server_accept(), now or later. If
     * it is NULL, all clients are allowed. */
    void (*check_client)(void *arg, int fd);
    void *arg;
};

struct http_server_config {
    struct http_listen listen;
    uint32_t connections_max, overflow_max;
    uint32_t body_max;
    uint32_t idle_ms;        /* the longest time from an answer to the next request */
    struct tls_context *tls; /* for HTTPS on TCP; NULL for plain HTTP. Reference-counted */
    /* The names that plain HTTP on loopback accepts (host_names.h), or NULL for all. Borrowed. */
    const struct buf *accepted_host_names;
    struct http_client_filter client_filter;
    void *callback_arg;
    /* These two run within libevent's callbacks or a turn, so they only queue. on_request() returns
     * the request's owner, which on_client_gone() gets when the connection ends. */
    void *(*on_request)(void *user, struct http_request *r);
    void (*on_client_gone)(void *owner);
    /* Appends the JSON of a refusal, and returns the status to send. `begin` has the first bytes
     * of the request, as in "PUT /v1/keys/a". */
    int (*put_refusal)(const struct http_refusal *refusal, const char *begin, struct buf *out);
    const struct http2_handler *http2; /* NULL if HTTP/2 is refused */
    void *http2_arg;
};

/* Creates a server and starts listening. Returns 0, or -RD_ENO_ADDRESS or -RD_ECONFIG after logging
 * the reason. */
int http_server_open(struct event_base *base, const struct http_server_config *config,
                     struct http_server **out);
/* Closes all sockets and frees the server. `h` may be NULL. No request may be open. */
void http_server_close(struct http_server *h);
/* Makes new HTTPS connections use these certificates, and closes the connections of clients that
 * they do not accept. Does nothing without HTTPS. */
void http_server_set_tls(struct http_server *h, struct tls_context *tls);
/* Starts serving a connection that struct http_client_filter has checked. If it is not allowed,
 * http_client_is_denied() returns true for it. */
void http_server_accept(struct http_server *h, int fd, bool is_allowed);
void http_server_set_max_conns(struct http_server *h, uint32_t connections_max);
/* Returns true if only this host can connect to the server. */
bool http_server_is_local(const struct http_server *h);
/* Stops accepting, and closes each connection as soon as it has no request. */
void http_server_drain(struct http_server *h);
bool http_server_is_drained(const struct http_server *h);

/* Sends the queued output, and closes connections that are too slow or too many. Call it once per
 * turn, outside callbacks. */
void http_server_turn(struct http_server *h, mono_ms now);
/* Sends the queued output, with one write for each connection. http_server_turn() does this,
 * too. */
void http_server_flush(struct http_server *h);
/* Returns when the server next needs a turn, or UINT64_MAX. */
mono_ms http_server_due(const struct http_server *h);
/* Returns true if the unsent answers exceed HTTP_MEMORY_MAX. */
bool http_server_output_is_full(const struct http_server *h);
/* Returns true if the limit of connections is exceeded now, or was since the server's last turn. */
bool http_server_is_full(const struct http_server *h);
/* Returns true if the open requests or the unsent answers exceed HTTP_MEMORY_MAX. */
bool http_server_lacks_memory(const struct http_server *h);
/* Sets whether clients are expected because they are losing another server. Idle overflow
 * connections are then evicted for new ones more often. */
void http_server_expect_failover(struct http_server *h, bool expects);
/* Returns true while a large body or answer is making progress. It needs many turns, because each
 * moves only a piece of it. */
bool http_server_has_big_transfer(const struct http_server *h);

struct http_stats {
    uint64_t requests, refused;    /* refused: a limit was reached */
    uint64_t slow_readers_dropped; /* clients that read too slowly */
    uint64_t refused_tls;          /* HTTPS connections that failed in the handshake, or later */
    uint32_t connections;
    uint32_t watchers; /* requests that wait or stream; the server's user counts them */
};
void http_server_stats(const struct http_server *h, struct http_stats *out);

/* ---- Reading a request. Results are borrowed ---- */

enum http_method {
    HTTP_OTHER,
    HTTP_GET,
    HTTP_HEAD,
    HTTP_OPTIONS,
    HTTP_POST,
    HTTP_PUT,
    HTTP_DELETE
};

struct http_field {
    const char *name, *value;
};

bool http_client_is_gone(const struct http_request *r);
/* Returns true if the request's client is gone, or has closed its sending side. */
bool http_client_input_ended(const struct http_request *r);
/* Returns true if the request comes over loopback or a Unix socket. */
bool http_is_local(const struct http_request *r);
extern const char *const http_verbs[]; /* the names of the methods, by enum http_method */
enum http_method http_method(const struct http_request *r);
/* Returns true if the answer may have a body, that is, unless the method is HEAD or OPTIONS. */
bool http_reply_may_have_body(const struct http_request *r);
const char *http_path(const struct http_request *r);
/* Returns the request's query string, without the '?', or "". */
const char *http_query(const struct http_request *r);
/* Returns the value of the request's first header with this name, or NULL. */
const char *http_header(const struct http_request *r, const char *name);
struct buf *http_body(struct http_request *r);
void http_free_request_body(
    struct http_request *r); /* Frees the request's body early, if it is large. */
/* Appends `text` to `out`, with the %XX escapes decoded. */
void http_unescape(const char *text, struct buf *out);
/* Advances `field` to the request's next header, or to the first if `field` is zeroed. Returns
 * false if there are no more. */
bool http_header_next(const struct http_request *r, struct http_field *field);
/* Returns true if the request's target has a '#', which has ended its path or query. */
bool http_has_fragment(const struct http_request *r);
/* Returns true if the Accept header lists this media type, and not with q=0. */
bool http_accepts_media_type(const struct http_request *r, const char *type);
/* Decodes the next NAME or NAME=VALUE of a query into the buffers, and moves `*query` behind it.
 * Returns false if there are no more. */
bool http_query_next(const char **query, struct buf *name, struct buf *value);
bool http_query_has(const struct http_request *r, const char *name);
/* Stores the value of the first query parameter with this name, and returns false if there is
 * none. */
bool http_query_get(const struct http_request *r, const char *name, struct buf *value);
/* Returns true if the headers show that a browser has sent the request. With `by_name`, the
 * User-Agent counts, too, because a browser's GET may have no other sign. */
bool http_is_from_browser(const struct http_request *r, bool by_name);

/* ---- A connection, of either protocol ---- */

/* Returns the request's connection, or NULL if the client is gone. */
struct http_conn *http_conn_of(const struct http_request *r);
int http_socket(const struct http_conn *c); /* Returns the descriptor of the connection's socket. */
/* Returns true if the client's account is not allowed, so that it may use only the public paths. */
bool http_client_is_denied(const struct http_conn *c);
/* Makes an overflow connection a regular one if there is room, or if `in_any_case` is set. Returns
 * false if it stays an overflow connection. */
bool http_try_promote_overflow(struct http_conn *c, bool in_any_case);
/* Returns a block that all requests of the connection share, which is zeroed at first. `size` must
 * be the same at each call. */
void *http_conn_user_data(struct http_conn *c, size_t size);
/* Logs a wrong secret or token, once a minute for each user. `c` may be NULL. `user` is NULL if no
 * user has the name. */
void http_log_wrong_secret(const struct http_conn *c, const char *user);

/* ---- Answering. Nothing is sent to a client that is gone ---- */

/* Returns the reason phrase of a status, such as "Not Found". */
const char *http_reason(int status);
void http_put_header(struct http_request *r, const char *name, const char *value);
/* Queues a complete answer, and frees the request. `type` and `body` are NULL for an answer without
 * content. */
void http_reply(struct http_request *r, int status, const char *type, const struct buf *body);
/* Answers like http_reply(), but closes the connection one byte before the announced end. A person
 * then sees the body, and a program sees a failed connection. */
void http_reply_truncated(struct http_request *r, int status, const char *type,
                          const struct buf *body);
/* Makes a client that closes its sending side count as gone, so that on_client_gone() reports it.
 * Use it for an answer that may take long. */
void http_cancel_at_eof(struct http_request *r);
void http_stream_begin(struct http_request *r, const char *type);
/* Begins an answer with status 200 and a body of `size` bytes, which http_stream_put() then sends
 * in parts. */
void http_reply_begin(struct http_request *r, const char *type, size_t size);
/* Begins one chunk of `size` bytes, which the next calls of http_stream_put() fill. */
void http_stream_begin_chunk(struct http_request *r, size_t size);
void http_stream_put(struct http_request *r, const struct buf *chunk);
void http_stream_end(struct http_request *r);
/* Shrinks the kernel's send buffer of the connection, so that a slow reader is noticed early. */
void http_shrink_send_buffer(struct http_request *r);
size_t http_unsent_bytes(const struct http_request *r);
/* Records how many bytes the caller keeps for the rest of the answer. They count for
 * http_server_output_is_full(). */
void http_set_backlog_bytes(struct http_request *r, size_t size);
/* Closes the connection without the last chunk, and frees the request. A stream of HTTP/1.0 over
 * plain TCP is reset. */
void http_abort_request(struct http_request *r);

#endif
