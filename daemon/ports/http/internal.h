/* internal.h - struct http_server, for the files of this directory only.
 *
 * A connection is read in libevent's callback, and written in the turn. Its read event stays
 * added between requests, and its write event is added only while its socket is full. So a
 * request costs two system calls. */
#ifndef RAFTD_PORTS_HTTP_INTERNAL_H
#define RAFTD_PORTS_HTTP_INTERNAL_H

#include <event2/event.h>
#include <event2/event_struct.h>
#include <sys/queue.h>
#include <time.h>

#include "net/listener.h"
#include "net/log_limit.h"
#include "net/socket.h"
#include "ports/http/http2.h"
#include "ports/http/message.h"
#include "ports/http/server.h"

enum {
    HTTP_SWEEP_MS = 100,
    HTTP_READ_MAX = 64 << 10,
    HTTP_WRITE_MAX = 256 << 10,                 /* of one connection in a turn */
    HTTP_READ_AHEAD_MAX = 2 * HTTP_HEADERS_MAX, /* bytes of pipelined requests */
    HTTP_SPARES_MAX = 256,                      /* of requests, and of buffers */
    HTTP_PIECE_TURNS = 4,                       /* between two pieces of a large transfer */
};

enum conn_phase {
    CONN_ASKS,     /* it sends a request, which has to be complete in time */
    CONN_WAITS,    /* we have its request and have not answered yet */
    CONN_TAKES,    /* it takes an answer, all of it in time */
    CONN_STREAMS,  /* it takes a stream, and has to go on reading */
    CONN_HTTP2,    /* the same, and its session gets what it sends */
    CONN_DISCARDS, /* it takes its last bytes. What it sends is dropped, until it closes */
};

struct http_conn {
    TAILQ_ENTRY(http_conn) link;
    TAILQ_ENTRY(http_conn) ready; /* in http->ready, while is_ready */
    TAILQ_ENTRY(http_conn) timed; /* in http->timed, while is_timed */
    TAILQ_ENTRY(http_conn) placed;
    struct http_line *place; /* NULL: it does not have to make room for others */
    struct http_server *http;
    int fd;
    struct event readable, writable;
    struct tunnel *tunnel; /* NULL: plain */
    void *memory;          /* http_connection_memory() */
    void *session;         /* of HTTP/2 */
    struct http_request *request;
    struct buf in;  /* an incomplete line, or pipelined requests */
    struct buf out; /* its first `sent` bytes are sent */
    size_t sent;
    size_t received; /* bytes of the present request */
    enum conn_phase phase;
    uint32_t patience_ms;
    mono_ms since;        /* when its patience began; 0: at the next sweep */
    mono_ms behind_since; /* since when it leaves HTTP_UNREAD_MAX unread; 0: it does not */
    char begin[16];       /* the first bytes of the present request */
    bool is_ready, is_timed, is_reading, is_writing, is_guest;
    bool checks_host;  /* against config.host_names */
    bool is_denied;    /* http_server_take() */
    bool is_full;      /* its socket takes nothing now */
    bool is_used;      /* it has sent a request, so its protocol is chosen */
    bool has_ended;    /* the client sends no more */
    bool ends_with_it; /* then its request is given up */
    bool is_last;      /* it ends when `out` is sent */
    bool is_paused, session_has_more;
};
TAILQ_HEAD(http_conns, http_conn);

struct http_line { /* in the order in which they entered their phase */
    struct http_conns conns;
    uint32_t count;
};

struct http_request {
    struct http_server *http;
    struct http_conn *conn; /* NULL: the client is gone */
    void *owner;
    struct http_message message;
    enum http_method method;
    struct buf headers; /* of the answer */
    bool is_chunked;
    size_t chunk_left; /* bytes that the announced chunk still needs */
    size_t backlog;
};

struct http_server {
    struct event_base *base;
    struct http_server_config config; /* its addresses are not kept */
    struct unix_socket_file files[HTTP_LISTEN_MAX];
    struct listener *listener;
    int own_sockets;         /* its first ones; the others are inherited */
    struct tunnels *tunnels; /* NULL: no HTTPS */
    mono_ms now;             /* time of the turn */
    struct http_conns conns; /* oldest first */
    struct http_conns ready; /* those that the next flush looks at */
    struct http_conns timed; /* those that the next sweep looks at */
    struct http_line spare, guests,
        guest_sessions; /* the first two speak HTTP/1.1, or nothing yet */
    uint32_t conns_count, ready_count;
    uint32_t admitted; /* connections that are no guests */
    mono_ms sweep_at, swapped_at;
    bool was_full, expects_clients;
    size_t received, unsent; /* of all connections */
    size_t turn_bytes;       /* read since the last turn */
    uint32_t turns_needed;   /* counts down after the last progress of a large transfer */
    bool is_draining;
    struct http_request *spare_requests[HTTP_SPARES_MAX];
    struct buf spare_bufs[HTTP_SPARES_MAX];
    uint32_t spare_requests_count, spare_bufs_count;
    size_t spare_bytes; /* of spare_bufs */
    time_t date_at;
    char date[48]; /* the header's line */
    struct log_limit secrets_limit, protocols_limit;
    uint64_t requests, refused, cut_off;
    uint8_t piece[HTTP_READ_MAX]; /* all connections are read into it */
};

/* places.c */
void http_conn_place(struct http_conn *c, bool stays);
struct http_conn *places_surplus(const struct http_server *h); /* has to be closed; NULL: none */
/* For a connection that begins HTTP/2. False: there is none. `instead_of` has to go, or is NULL. */
bool places_find_for_session(struct http_conn *c, struct http_conn **instead_of);

/* conn.c */
void http_conn_time(struct http_conn *c,
                    bool is_timed);        /* the next sweep looks at it, or does not */
void http_conn_close(struct http_conn *c); /* sends what the socket takes now, and frees it */
void http_conn_enter(struct http_conn *c, enum conn_phase phase);
void http_conn_wake(struct http_conn *c);    /* the next flush looks at it */
void http_conn_rest(struct http_conn *c);    /* it does not */
void http_conn_dismiss(struct http_conn *c); /* ends its session, and then the connection */
void http_borrow(struct http_server *h, struct buf *b); /* a spare buffer, if `b` has no memory */
void http_give_back(struct http_server *h, struct buf *b);
size_t http_conn_unsent(const struct http_conn *c);
ssize_t http_conn_send(struct http_conn *c); /* some unsent bytes: how many, or -errno */
void http_conn_put(struct http_conn *c, const void *data, size_t size);
void http_conn_reserve(struct http_conn *c, size_t size); /* before several http_conn_put() */
void http_conn_buffer_little(struct http_conn *c);

/* intake.c */
/* Takes a request from the bytes, or a part of one. The connection may be refused, but stays. */
void intake_read(struct http_conn *c, struct cursor *in);
/* Queues the refusal, which is the last answer of the connection. */
void intake_refuse(struct http_conn *c, enum http_problem problem);

/* traffic.c */
struct http_conn *traffic_open(struct http_server *h, int fd, bool is_tcp); /* takes `fd` */

/* request.c */
struct http_request *request_new(struct http_conn *c);
void request_free(struct http_request *r); /* its connection, if any, has no request afterwards */
void requests_free_spare(struct http_server *h);

#endif
