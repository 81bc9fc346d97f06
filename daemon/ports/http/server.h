/* server.h - an HTTP/1.1 server: listeners, connections and their limits, HTTPS, answers and
 * streams. The [http] port and the [api] port each have one.
 *
 * Threads:   loop thread only.
 * Limits:    `body_max` and those of bounds.h for a request.
 *            If more than `connections_max` connections are open, the server closes the one of
 *            HTTP/1.1 that has been idle, sending a request or reading an answer for the longest
 *            time. If there is none, up to `guests_max` newcomers stay as guests: the server's user
 *            gives them nothing that lasts. Beyond that, a newcomer with HTTP/2 is refused before its
 *            handshake. From time to time it takes the place of an idle guest instead.
 *            A client is also disconnected if it does not send a whole request within
 *            HTTP_REQUEST_MS, does not take a whole answer within HTTP_STALL_MS, or reads nothing
 *            of a stream for HTTP_STALL_MS.
 *            While open requests have more than HTTP_MEMORY_MAX bytes, one above HTTP_SMALL_MAX is
 *            refused. While unsent answers have more, a client that leaves HTTP_UNREAD_MAX bytes
 *            unread for HTTP_CROWDED_MS is disconnected.
 * Errors:    a client that is disconnected within a request gets a refusal first.
 *            So does one that sends bytes that are not HTTP, an unknown method, or a body whose
 *            length is unclear. A client that has closed its sending side still gets its answer,
 *            unless http_watch_end() was called.
 * HTTPS:     runs through a tunnel (net/tunnel.h), with the same limits. The handshake counts as
 *            part of the first request. Unix sockets have no HTTPS.
 * Ownership: a request exists from `on_request` until http_reply(), http_stream_end() or
 *            http_cut(), even if its client is gone. */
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
    uint32_t fds_count;                     /* sockets that are bound already. They are taken */
    int fds[HTTP_LISTEN_MAX];
    struct unix_socket_config file; /* without a path. Its option also names TCP addresses */
};

struct http_refusal { /* of a request that the server's user has not seen, or cannot answer */
    int status;
    int code; /* negative RD_E... */
    const char *why;
};

struct http_screen {
    /* Gets each new TCP connection, and passes it to http_server_take(), now or later. NULL: each
     * client is allowed. */
    void (*client)(void *arg, int fd);
    void *arg;
};

struct http_server_config {
    struct http_listen listen;
    uint32_t connections_max, guests_max;
    uint32_t body_max;
    uint32_t idle_ms;        /* from an answer to the next request */
    struct tls_context *tls; /* TCP listeners speak HTTPS; NULL: plain HTTP. Counted */
    /* The names that plain HTTP on loopback accepts (host_names.h); NULL: all. Borrowed. */
    const struct buf *host_names;
    struct http_screen screen;
    void *user;
    /* These two run within libevent's callbacks or a turn, so they only queue. on_request() returns the
     * request's owner, which on_gone() gets when the connection ends. */
    void *(*on_request)(void *user, struct http_request *r);
    void (*on_gone)(void *owner);
    /* Appends the JSON of a refusal, and returns the status to send. `begin` has the first bytes
     * of the request, as in "PUT /v1/keys/a". */
    int (*put_refusal)(const struct http_refusal *refusal, const char *begin, struct buf *out);
    const struct http2_handler *http2; /* NULL: HTTP/2 is refused */
    void *http2_user;
};

/* 0; -RD_ENO_ADDRESS or -RD_ECONFIG after one log line. */
int http_server_open(struct event_base *base, const struct http_server_config *config,
                     struct http_server **out);
void http_server_close(struct http_server *h); /* NULL is allowed. No request may be open */
/* New HTTPS connections use these certificates, and those whose client they do not accept are
 * closed. Does nothing without HTTPS. */
void http_server_set_tls(struct http_server *h, struct tls_context *tls);
void http_server_take(struct http_server *h, int fd, bool is_allowed); /* see http_is_denied() */
void http_server_set_limit(struct http_server *h, uint32_t connections_max);
bool http_server_is_local(const struct http_server *h); /* only this host can connect */
/* Stops accepting, and closes each connection as soon as it has no request. */
void http_server_drain(struct http_server *h);
bool http_server_is_drained(const struct http_server *h);

void http_server_turn(struct http_server *h, mono_ms now); /* once per turn, outside callbacks */
/* Sends what was answered, with one write for each connection. A turn does this too. */
void http_server_flush(struct http_server *h);
mono_ms http_server_due(const struct http_server *h);       /* UINT64_MAX: no time is set */
bool http_server_is_crowded(const struct http_server *h);   /* by unsent answers */
bool http_server_is_full(const struct http_server *h);      /* since its last turn, or now */
bool http_server_lacks_memory(const struct http_server *h); /* for requests, or for answers */
/* Clients are losing another server, so idle guests make room more often. */
void http_server_expect_clients(struct http_server *h, bool expects);
/* A large body or answer is making progress. A turn moves only a piece of it. */
bool http_server_needs_turns(const struct http_server *h);

struct http_stats {
    uint64_t requests, refused; /* refused: a limit was reached */
    uint64_t cut_off;           /* clients that read too slowly */
    uint64_t refused_tls;       /* HTTPS connections that failed in the handshake, or later */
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

bool http_is_gone(const struct http_request *r);
bool http_has_ended(const struct http_request *r); /* its client is gone, or sends no more */
bool http_is_local(const struct http_request *r);  /* it comes from loopback or a Unix socket */
extern const char *const http_verbs[];             /* by their enum http_method */
enum http_method http_method(const struct http_request *r);
bool http_wants_body(const struct http_request *r); /* false for HEAD and OPTIONS */
const char *http_path(const struct http_request *r);
const char *http_query(const struct http_request *r);                    /* after the '?', or "" */
const char *http_header(const struct http_request *r, const char *name); /* NULL: none */
struct buf *http_body(struct http_request *r);
void http_forget_body(struct http_request *r);         /* frees a large one */
void http_unescape(const char *text, struct buf *out); /* appends, without %XX */
/* Moves to the next header, from a zeroed field to the first. False: there is none. */
bool http_header_next(const struct http_request *r, struct http_field *field);
bool http_has_fragment(const struct http_request *r); /* a '#' has ended its path or query */
/* Does the Accept header list this media type, and not with q=0? */
bool http_accepts(const struct http_request *r, const char *type);
/* Reads the next NAME or NAME=VALUE of a query into the buffers, and moves `query` behind it.
 * False: there is none. */
bool http_query_next(const char **query, struct buf *name, struct buf *value);
bool http_query_has(const struct http_request *r, const char *name);
bool http_query_get(const struct http_request *r, const char *name,
                    struct buf *value); /* the first */
/* `by_name`: User-Agent counts, too. A GET of a browser may have no other sign. */
bool http_is_from_browser(const struct http_request *r, bool by_name);

/* ---- A connection, of either protocol ---- */

struct http_conn *http_conn_of(const struct http_request *r); /* NULL: the client is gone */
int http_socket(const struct http_conn *c);                   /* to the client */
bool http_is_denied(const struct http_conn *c);          /* it may ask only for public things */
bool http_admits(struct http_conn *c, bool in_any_case); /* false: it stays a guest */
/* The same memory for all requests of a connection, zeroed at first. `size` does not change. */
void *http_connection_memory(struct http_conn *c, size_t size);
/* Logs a wrong secret or token, once a minute for each user. `c` may be NULL. `user` is NULL if no
 * user has the name. */
void http_log_wrong_secret(const struct http_conn *c, const char *user);

/* ---- Answering. Nothing is sent to a client that is gone ---- */

const char *http_reason(int status); /* "Not Found" */
void http_put_header(struct http_request *r, const char *name, const char *value);
/* `type` and `body` are NULL for an answer without content. */
void http_reply(struct http_request *r, int status, const char *type, const struct buf *body);
/* The same, but the connection is closed one byte before the announced end. A person sees the body,
 * and a program sees a failed connection. */
void http_reply_cut(struct http_request *r, int status, const char *type, const struct buf *body);
/* The answer may take long, so on_gone() has to report a client that leaves. */
void http_watch_end(struct http_request *r);
void http_stream_begin(struct http_request *r, const char *type);
/* An answer with status 200 and a body of this size, which follows as a stream does. */
void http_reply_begin(struct http_request *r, const char *type, size_t size);
void http_stream_announce(struct http_request *r, size_t size); /* the next bytes are one chunk */
void http_stream_put(struct http_request *r, const struct buf *chunk);
void http_stream_end(struct http_request *r);
/* Makes the kernel's buffer small, so that a slow reader is noticed early. */
void http_buffer_little(struct http_request *r);
size_t http_unsent(const struct http_request *r);
/* Memory that the user keeps for the rest of the answer. It counts for http_server_is_crowded(). */
void http_set_backlog(struct http_request *r, size_t size);
/* Closes the connection without the last chunk. A stream of HTTP/1.0 over plain TCP is reset. */
void http_cut(struct http_request *r);

#endif
