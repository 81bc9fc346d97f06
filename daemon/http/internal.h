/* internal.h - struct http_server, for the files of this directory only.
 *
 * When a client disconnects, libevent frees the connection, and reports that only to a request
 * that is open on it. So each connection has a record with a reference to its bufferevent
 * (connections.c). Each request has a callback for the end of its connection, until its answer is
 * sent (request.c). */
#ifndef RAFTD_HTTP_INTERNAL_H
#define RAFTD_HTTP_INTERNAL_H

#include <bsd/sys/tree.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event_struct.h>
#include <event2/http.h>
#include <event2/listener.h>
#include <sys/queue.h>

#include "http/http2.h"
#include "http/server.h"
void h2_turn(struct http_server *h);
#include "net/listener.h"
#include "net/log_limit.h"

enum {
    HTTP_SWEEP_MS = 100,
    HTTP_REAP_CONNS = 64,  /* new connections, after which closed ones are freed without a sweep */
    HTTP_ACCEPTS_MAX = 64, /* per turn, so that many connections do not block the loop */
};

#define HTTP2_PREFACE "PRI * HTTP/2.0"

enum conn_phase {
    CONN_ASKS,    /* libevent reads a request, which has to be complete in time */
    CONN_WAITS,   /* we have its request and have not answered yet */
    CONN_TAKES,   /* it takes an answer, all of it in time */
    CONN_STREAMS, /* it takes a stream, and has to go on reading */
};

enum http_excess {
    HTTP_WITHIN_LIMITS,
    HTTP_TOO_LARGE, /* after these two the rest of the body is read */
    HTTP_TOO_MANY,
    HTTP_TOO_GREEDY,
    HTTP_TOO_FAR_AHEAD,
    HTTP_TOO_SLOW,
    HTTP_NO_ROOM,
    HTTP_STOPPING,
};

struct http_conn {
    RB_ENTRY(http_conn) link;
    TAILQ_ENTRY(http_conn) entering; /* http->entering, while is_entering */
    struct http_server *http;
    struct bufferevent *bev; /* with a reference of ours */
    struct tunnel *tunnel;   /* NULL: plain */
    void *memory;            /* http_connection_memory() */
    struct evbuffer_cb_entry *input_cb, *output_cb;
    enum conn_phase phase;
    uint32_t patience_ms;
    mono_ms due;             /* 0: patience_ms after the next sweep */
    uint32_t takes;          /* how often libevent has taken bytes of this request or chunk */
    size_t received;         /* bytes of the present request */
    mono_ms behind_since;    /* since when it leaves HTTP_UNREAD_MAX unread; 0: it does not */
    enum http_excess excess; /* the next sweep refuses it */
    char begin[sizeof HTTP2_PREFACE]; /* the first bytes of the present request */
    bool is_entering, woken, ends, paused;
    void *session;
};
RB_HEAD(http_conns, http_conn);
TAILQ_HEAD(http_conn_list, http_conn);

struct http_request {
    struct evhttp_request *req; /* NULL: libevent has freed it, the client is gone */
    struct http_conn *conn;
    void *owner;
    bool ends_by_close; /* a stream of HTTP/1.0, which has no chunks */
};

struct http_server {
    struct event_base *base;
    struct http_server_config config; /* its addresses are not kept */
    struct evhttp *evhttp;
    struct unix_socket_file files[HTTP_LISTEN_MAX];
    struct evconnlistener *listeners[HTTP_LISTEN_MAX * (LISTENER_SOCKETS_MAX + 1)];
    uint32_t listeners_count;
    uint32_t accepted; /* connections since the last turn */
    /* Index of the listener that is enabled first, modulo their number. */
    uint32_t first_listener;
    struct tunnels *tunnels;        /* NULL: no HTTPS */
    struct http_conn_list entering; /* accepted just now, without a tunnel yet */
    struct event accepted_event;    /* runs after the events that accept connections */
    mono_ms now;                    /* time of the turn */
    struct http_conns conns;
    uint32_t conns_count, conns_added;
    bool sweep_now; /* a connection is over a limit, or there are too many */
    mono_ms sweep_at;
    size_t received, unsent; /* of all connections */
    uint32_t turns_needed;   /* counts down after the last progress of a large transfer */
    bool is_draining, has_seen_http2;
    struct evbuffer *chunk;
    struct log_limit log_limit;
    uint64_t requests, refused, cut_off;
};

/* connections.c */
struct http_conn *conns_add(struct http_server *h); /* a new connection, with a bufferevent */
struct http_conn *conns_find(struct http_server *h, struct evhttp_request *req);
void conns_sweep(struct http_server *h);
void conns_reap(struct http_server *h); /* frees those that libevent has closed */
void conns_free(struct http_server *h);
/* The phases: it sends the next request, waits for the answer, takes it, or takes a stream. */
void conn_asks(struct http_conn *c);
void conn_waits(struct http_conn *c);
void conn_takes(struct http_conn *c); /* after the answer was sent */
void conn_streams(struct http_conn *c);
/* Notices when the client leaves while it waits. Nothing else reads from the connection then. */
void conn_watch_end(struct http_conn *c);
int conn_put_refusal(const struct http_conn *c, struct buf *out); /* of its excess; the status */
void conn_entered(struct http_conn *c); /* removes it from http->entering */
void conn_hang_up(struct http_conn *c); /* frees it; do not call it from its own callbacks */

/* https.c */
void https_open(struct http_server *h, struct tls_context *tls); /* NULL: no HTTPS */
void https_close(struct http_server *h); /* after all connections were freed */
/* A connection was accepted. Called within libevent's callback. */
void https_accepted(struct http_server *h, struct http_conn *c);

/* listen.c */
int listen_open(struct http_server *h, const struct http_listen *listen);
void listen_accepted(
    struct http_server *h); /* a connection was accepted; within libevent's callback */
void listen_turn(struct http_server *h);
void listen_stop(struct http_server *h);

/* request.c: libevent's callback for a new request. */
void request_cb(struct evhttp_request *req, void *server);

#endif
