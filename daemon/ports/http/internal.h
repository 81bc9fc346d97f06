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
    HTTP_WRITE_MAX = 256 << 10,                 /* bytes for one connection in a turn */
    HTTP_READ_AHEAD_MAX = 2 * HTTP_HEADERS_MAX, /* bytes of pipelined requests */
    HTTP_SPARES_MAX = 256,                      /* cached requests, and cached buffers */
    HTTP_PIECE_TURNS = 4,                       /* turns between two pieces of a large transfer */
};

enum conn_phase {
    CONN_READS_REQUEST, /* the client sends a request, which has to be complete in time */
    CONN_AWAITS_ANSWER, /* the request is complete, and not answered yet */
    CONN_SENDS_ANSWER,  /* the client receives an answer, and has to read all of it in time */
    CONN_STREAMS,       /* the client receives a stream, and has to keep reading */
    CONN_HTTP2,         /* like CONN_STREAMS, and the session gets what the client sends */
    CONN_DISCARDS, /* the client receives its last bytes. Its input is dropped until it closes */
};

struct http_conn {
    TAILQ_ENTRY(http_conn) link;
    TAILQ_ENTRY(http_conn) flush_link;   /* in http->ready, while needs_flush */
    TAILQ_ENTRY(http_conn) timeout_link; /* in http->timed, while is_timed */
    TAILQ_ENTRY(http_conn) eviction_link;
    struct http_eviction_queue
        *eviction_queue; /* its eviction queue; NULL if it cannot be evicted */
    struct http_server *http;
    int fd;
    struct event read_event, write_event;
    struct tunnel *tls_tunnel; /* NULL without TLS */
    void *user_data;           /* for http_conn_user_data() */
    void *http2_session;       /* of HTTP/2 */
    struct http_request *request;
    struct buf in;  /* an incomplete line, or pipelined requests */
    struct buf out; /* its first `out_sent` bytes are sent */
    size_t out_sent;
    size_t request_bytes; /* bytes of the current request */
    enum conn_phase phase;
    uint32_t timeout_ms;
    mono_ms timeout_start;     /* start of the timeout; 0 if the next sweep starts it */
    mono_ms slow_reader_since; /* since when HTTP_UNREAD_MAX bytes are unread; else 0 */
    char request_prefix[16];   /* the first bytes of the current request */
    bool needs_flush, needs_timeout_check, has_read_event, has_write_event, is_overflow;
    bool checks_host_header; /* the Host header is checked against config.host_names */
    bool is_client_denied;   /* http_server_accept() has not allowed the client */
    bool is_socket_full;     /* the socket accepts no more bytes now */
    bool has_had_request;    /* the client has sent a request, so the protocol is chosen */
    bool input_ended;        /* the client sends no more */
    bool cancels_at_eof;     /* the request is abandoned when the client sends no more */
    bool close_after_send;   /* the connection ends when `out` is sent */
    bool is_read_paused, has_http2_output;
};
TAILQ_HEAD(http_conns, http_conn);

struct http_eviction_queue { /* connections that may be evicted, by the start of their phase */
    struct http_conns conns;
    uint32_t count;
};

struct http_request {
    struct http_server *http;
    struct http_conn *conn; /* NULL if the client is gone */
    void *handler_data;
    struct http_message message;
    enum http_method method;
    struct buf reply_headers; /* of the answer */
    bool is_chunked;
    size_t chunk_left; /* bytes that the announced chunk still needs */
    size_t backlog_bytes;
};

struct http_server {
    struct event_base *base;
    struct http_server_config config; /* its addresses are not kept */
    struct unix_socket_file unix_socket_files[HTTP_LISTEN_MAX];
    struct listener *listener;
    int self_bound_count; /* how many of the listener's sockets, from the first, are not inherited */
    struct tunnels *tls_tunnels;     /* NULL without HTTPS */
    mono_ms now;                     /* time of the turn */
    struct http_conns conns;         /* oldest first */
    struct http_conns flush_queue;   /* connections that the next flush handles */
    struct http_conns timeout_conns; /* connections that the next sweep checks */
    struct http_eviction_queue evictable, overflow_conns,
        overflow_sessions; /* the first two lists speak HTTP/1.1, or nothing yet */
    uint32_t conns_count, flush_queue_count;
    uint32_t regular_conns_count; /* connections, without the overflow connections */
    mono_ms next_sweep_at, last_eviction_at;
    bool hit_connection_limit, expects_failover_clients;
    size_t request_bytes, unsent_bytes; /* bytes of all connections */
    size_t bytes_read_in_turn;          /* bytes read since the last turn */
    uint32_t transfer_turns_left; /* counts down after the last progress of a large transfer */
    bool is_draining;
    struct http_request *spare_requests[HTTP_SPARES_MAX];
    struct buf spare_bufs[HTTP_SPARES_MAX];
    uint32_t spare_requests_count, spare_bufs_count;
    size_t spare_bytes; /* capacity of all spare_bufs */
    time_t date_header_time;
    char date_header[48]; /* the Date header for `date_header_time` */
    struct log_limit bad_secret_log_limit, bad_protocol_log_limit;
    uint64_t request_count, refused_count, slow_readers_dropped;
    uint8_t read_buffer[HTTP_READ_MAX]; /* the read buffer for all connections */
};

/* admission.c: moves the connection to the end of the eviction queue that fits its phase, if
 * there is one. Without `stays`, it only leaves its queue. */
void http_conn_update_eviction(struct http_conn *c, bool stays);
/* Returns a connection that has to be closed because there are too many, or NULL. */
struct http_conn *admission_find_conn_to_evict(const struct http_server *h);
/* Returns true if there is room for a connection that begins HTTP/2. `*instead_of` is then an idle
 * connection that has to be closed for it, or NULL. */
bool admission_admit_session(struct http_conn *c, struct http_conn **instead_of);

/* conn.c: adds the connection to the list that the next sweep checks for timeouts, or removes
 * it. */
void http_conn_set_timeout_check(struct http_conn *c, bool is_timed);
/* Sends as much as the socket accepts now, and then closes and frees the connection. */
void http_conn_close(struct http_conn *c);
void http_conn_set_phase(struct http_conn *c, enum conn_phase phase);
/* Puts the connection on the list that the next flush handles. */
void http_conn_schedule_flush(struct http_conn *c);
/* Takes the connection off the list that the next flush handles. */
void http_conn_cancel_flush(struct http_conn *c);
/* Ends the connection's HTTP/2 session, and lets the connection close when its output is sent. */
void http_conn_close_after_send(struct http_conn *c);
/* Gives `b` the memory of a cached buffer, if `b` has none and one is available. */
void http_borrow_buffer(struct http_server *h, struct buf *b);
void http_return_buffer(struct http_server *h, struct buf *b);
size_t http_conn_unsent_bytes(const struct http_conn *c);
/* Sends some of the unsent output, and returns the number of bytes, or -errno. */
ssize_t http_conn_send(struct http_conn *c);
void http_conn_put_output(struct http_conn *c, const void *data, size_t size);
/* Reserves `size` bytes of output and schedules a flush. Call it before http_conn_put_output(). */
void http_conn_reserve_output(struct http_conn *c, size_t size);
void http_conn_shrink_send_buffer(struct http_conn *c);

/* intake.c */
/* Parses a request, or a part of one, from `in`, and passes a complete one to the server's user. It
 * may refuse the request, but never frees the connection. */
void intake_parse_request(struct http_conn *c, struct cursor *in);
/* Queues the refusal, which is the last answer of the connection. */
void intake_refuse(struct http_conn *c, enum http_request_error problem);

/* traffic.c: creates the connection for an accepted socket, and takes ownership of `fd`. */
struct http_conn *traffic_new_connection(struct http_server *h, int fd, bool is_tcp);

/* request.c */
struct http_request *request_new(struct http_conn *c);
/* Frees the request or caches it for reuse, and detaches it from its connection. */
void request_free(struct http_request *r);
void requests_free_spare(struct http_server *h);

#endif
