/* internal.h - struct admin, for the files of this directory only.
 *
 * A callback frees nothing. It marks a connection that ends with `awaits_free`;
 * admin_free_closed_conns() cancels its calls and frees it. */
#ifndef RAFTD_PORTS_ADMIN_INTERNAL_H
#define RAFTD_PORTS_ADMIN_INTERNAL_H

#include <sys/queue.h>

#include "base/mem.h"
#include "base/mono.h"
#include "net/listener.h"
#include "net/unix_socket.h"
#include "ports/admin/admin.h"
#include "ports/admin/credentials.h"

enum {
    ADMIN_OPEN_MAX = 4000,    /* open calls of all connections, without watches */
    ADMIN_REQUESTS_MAX = 256, /* per turn, of all connections; the others wait for the next turn */
    ADMIN_WATCHES_MAX = 4,    /* per connection */
    ADMIN_SMALL_INPUT = 1024, /* bytes. Such a client may have one call beyond ADMIN_OPEN_MAX */
    ADMIN_SIDECARS_MIN = 256, /* sidecars that are accepted however few descriptors there are */
    ADMIN_OVERFLOW_MAX = 256,
    ADMIN_OVERFLOW_PER_UID = 64, /* overflow connections of one unprivileged user */
    ADMIN_USERS = 4096,   /* size of the table of counts per uid; two users may share an element */
    ADMIN_BACKLOG = 4096, /* after a restart, all sidecars connect at once */
    ADMIN_REFUSAL_SIZE = 192,
    ADMIN_OUTPUT_MAX = 8 << 20,     /* unread replies: above it, the client is disconnected */
    ADMIN_OUTPUT_PAUSE = 256 << 10, /* unread replies: above it, no more requests are read */
    /* Limit for the large output buffers of all connections with streams. Above it, no events are
     * sent, and such a connection is closed if its client reads nothing for ADMIN_CROWDED_MS. */
    ADMIN_STREAM_BYTES_MAX = 64 << 20,
    ADMIN_CROWDED_MS = 1000,
    ADMIN_READ_SIZE = 64 << 10, /* bytes per recv() */
    /* The largest frame from an unprivileged user, whose requests are small. */
    ADMIN_ASK_FRAME_MAX = 16 << 10,
    /* unprivileged users: bytes per recv(), and of a retained buffer */
    ADMIN_ASK_BUFFER_SIZE = 4 << 10,
    ADMIN_ASK_UNREAD_MAX = 64 << 20, /* all buffers of unprivileged clients whose socket is full */
    ADMIN_ENDING_MS = 3000,          /* time for a client to read why it is disconnected */
    /* lines about misbehaving clients per second; more are only counted */
    ADMIN_LOG_LINES_MAX = 20,
    ADMIN_TIMEOUT_DEFAULT_MS = 10000, /* for a request without a timeout */
    ADMIN_TIMEOUT_MAX_MS = 3600 * 1000,
};

struct admin_conn {
    LIST_ENTRY(admin_conn) link;              /* admin->conns */
    TAILQ_ENTRY(admin_conn) flush_link;       /* admin->conns_to_flush, while `needs_flush` */
    TAILQ_ENTRY(admin_conn) input_queue_link; /* admin->input_queue, while `has_queued_input` */
    TAILQ_ENTRY(admin_conn)
    overflow_link; /* in the list of overflow connections, while it is one */
    LIST_ENTRY(admin_conn)
    not_reading_link; /* admin->not_reading_conns, while `is_read_paused` or `input_ended` */
    LIST_ENTRY(admin_conn) to_free_link; /* admin->conns_to_free, while `awaits_free` */
    struct admin *admin;
    uint64_t client_id; /* counts up from 1 */
    int fd;
    struct event *read_event, *write_event;
    struct credentials credentials;
    struct client_origin cgroup_origin;
    bool is_privileged;
    bool is_overflow;
    bool has_received_data; /* raftd has received data on this connection */
    bool needs_flush;       /* has output for admin_flush() */
    bool is_socket_full;    /* the socket is full; write_event is set */
    bool has_queued_input;  /* `in` may have whole frames for admin_take_requests() */
    bool is_read_paused;    /* not read, because of a limit */
    struct application application;
    bool awaits_claim_release; /* not closed by admin_drain(): its `release` is still expected */
    bool input_ended;          /* the client closed its sending side, and still reads */
    bool is_closing;  /* broke the protocol: closed after the last reply, or at close_deadline */
    bool awaits_free; /* freed by the next admin_free_closed_conns() */
    mono_ms close_deadline; /* while `is_closing` */
    struct buf in;          /* received and not parsed: less than a frame and ADMIN_READ_SIZE */
    struct buf out;
    /* the part of `out` that was sent; always less than half of it while `is_socket_full` */
    size_t out_sent;
    size_t stream_buffer_bytes; /* this connection's share of admin->stream_buffer_bytes */
    size_t unread_reply_bytes;  /* this connection's share of admin->unread_reply_bytes */
    LIST_HEAD(, admin_call) calls;
    const struct admin_call *blocking_call; /* no request is taken until this call is answered */
    uint32_t calls_open;                    /* without watches */
    uint32_t watches_open, streams_open;
};

struct admin_call {
    LIST_ENTRY(admin_call) link; /* conn->calls */
    struct admin_conn *conn;
    uint64_t id;              /* the client's number for the request */
    uint64_t server_token;    /* the server's number for the request */
    struct call *engine_call; /* the engine's call; NULL if the server answers the request */
    const void *handler_data;
    enum admin_command_kind kind;
};

struct admin_conn_counts {
    uint32_t regular, overflow;
};

struct admin_admission {
    struct client_limit limits[ADMIN_LIMITS];
    const char *sidecar_limit_advice;        /* tells the operator how to allow more sidecars */
    uint64_t descriptors_max;                /* client_limit_usable_fds() */
    TAILQ_HEAD(, admin_conn) overflow_conns; /* overflow connections, longest silent first */
    struct admin_conn_counts total_counts;
    struct admin_conn_counts counts_by_uid[ADMIN_USERS]; /* counts only unprivileged connections */
};

struct admin {
    struct event_base *base;
    struct admin_ops ops;
    struct credentials_policy privilege_policy;
    struct listener *listener;
    bool draining;
    struct unix_socket_file socket_file;
    LIST_HEAD(, admin_conn) conns, not_reading_conns, conns_to_free;
    struct admin_admission admission;
    TAILQ_HEAD(, admin_conn) conns_to_flush;
    /* connections with buffered requests, in the order of service */
    TAILQ_HEAD(, admin_conn) input_queue;
    struct mem_cache call_memory_cache; /* memory for struct admin_call */
    uint64_t last_client_id;
    uint32_t conns_count;
    uint32_t conns_queued;
    uint32_t calls_open;
    size_t stream_buffer_bytes; /* for ADMIN_STREAM_BYTES_MAX */
    size_t unread_reply_bytes;  /* for ADMIN_ASK_UNREAD_MAX */
    struct {
        mono_ms log_window_start;
        uint32_t lines_logged;
        uint64_t lines_suppressed; /* lines suppressed since the last one */
    } log_rate_limit;
    uint8_t read_buffer[ADMIN_READ_SIZE];
};

/* ---- replies.c ---- */

/* Creates a call for a request, and counts it against the limits on open requests. */
struct admin_call *admin_call_open(struct admin_conn *c, uint64_t id, enum admin_command_kind kind);
void admin_call_close(struct admin_call *call);
/* Queues the reply to a request for which no call was opened. */
void admin_conn_reply(struct admin_conn *c, uint64_t id, int code, const char *why,
                      const char *json);
/* Logs and sends the reason why the input cannot be parsed, and then closes the connection. */
void admin_conn_log_and_dismiss(struct admin_conn *c, int code, const char *why);
/* Sends an error reply and then closes the connection, without logging. */
void admin_conn_dismiss(struct admin_conn *c, int code, const char *why);
void admin_conn_close_later(struct admin_conn *c);
/* Returns true if the output buffers of all streams exceed ADMIN_STREAM_BYTES_MAX. */
bool admin_stream_buffers_are_full(const struct admin *a);
/* Returns true if a line about a client may be logged now, and then stores the number of suppressed
 * lines in `*dropped`. The limit keeps a misbehaving client from filling the log. */
bool admin_may_log(struct admin *a, uint64_t *dropped);
/* Continues sending when the socket is writable again, and handles the timeout of that wait. */
void replies_write_cb(evutil_socket_t fd, short what, void *conn);
void replies_flush(struct admin *a);

/* ---- admission.c ---- */

void admission_init(struct admin *a, const struct admin_config *config);
/* Admits a new connection as a resident or as an overflow connection. Returns false, with the
 * reason in `why`, if the limits allow neither. */
bool admission_admit(struct admin_conn *c, char why[ADMIN_REFUSAL_SIZE]);
/* Changes whether the connection is privileged, and updates the counts. It stays admitted. */
void admission_set_privileged(struct admin_conn *c, bool may_change);
void admission_remove_conn(struct admin_conn *c);
/* Records that the connection has sent a request. An overflow connection becomes a resident if
 * there is room now, and otherwise the most recently active overflow connection. */
void admission_record_request(struct admin_conn *c, bool renews);
/* Refuses request `id`, because it would make an overflow connection a sidecar. Also closes the
 * connection, unless it has open calls. */
void admission_refuse_sidecar(struct admin_conn *c, uint64_t id);
void admission_report_limit(struct admin *a, enum admin_limit limit);

/* requests.c: buffers input when the socket is readable. admin_take_requests() parses it later. */
void requests_read_cb(evutil_socket_t fd, short what, void *conn);
/* requests.c: resumes a paused connection if no limit is reached any more. */
void requests_resume_reading(struct admin_conn *c);
/* Removes the connection from the queue of admin_take_requests(), if it is queued. */
void requests_dequeue_conn(struct admin_conn *c);

/* native.c: starts a request about keys, leases or locks in the call engine. Takes ownership of the
 * request's blobs. */
void admin_start_engine_call(struct admin_call *call, const struct method *method,
                             struct admin_request *r);

/* commands.c: runs or refuses a decoded request. The caller still owns the request. */
void admin_command_run(struct admin_conn *c, struct admin_request *request);

#endif
