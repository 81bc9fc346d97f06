/* grpc_internal.h - what the files of the gRPC transport share.
 *
 * A *session* is one connection, and an *rpc* is one of its streams. An rpc exists until its
 * stream, its call and its requests have all ended, so one that was reset still counts. A session
 * exists as long as its connection or one of its rpcs.
 *
 * A session sends its answers in *rounds*. In each round, an rpc sends at most one frame of
 * data. */
#ifndef RAFTD_PORTS_API_GRPC_INTERNAL_H
#define RAFTD_PORTS_API_GRPC_INTERNAL_H

#include <nghttp2/nghttp2.h>

#include "ports/api/grpc.h"
#include "ports/api/grpc_codec.h"

enum {
    RPC_MEMORY = 4 << 10,    /* estimated bytes of an rpc with its stream and its call */
    RPC_SMALL_MAX = 1 << 10, /* bytes of a request or an answer that pass even if memory is short */
    RPC_UNREAD_MAX = 32 << 10, /* above this, a stream has no room for another message */
    RPC_INPUTS_MAX = 1024,     /* requests that wait for their handler */
    SESSION_MEMORY = 64 << 10, /* each connection may use this much, whatever the others use */
};

enum flow_direction { FLOW_IN, FLOW_OUT, FLOWS }; /* memory for requests, and for answers */

enum shutdown_phase { SESSION_OPEN, SESSION_NOTIFIED, SESSION_REFUSING };

TAILQ_HEAD(rpcs, rpc);
TAILQ_HEAD(sessions, grpc_session);

struct rpc {
    TAILQ_ENTRY(rpc) link; /* in session->streams, while its stream is open */
    TAILQ_ENTRY(rpc) ready_link;
    TAILQ_ENTRY(rpc) postponed_link;
    struct grpc_session *session;
    int32_t stream_id; /* of its stream; 0 once the stream is closed */
    bool has_input_to_handle, is_long_lived;
    size_t charged_bytes[FLOWS];
    mono_ms client_wait_since[FLOWS]; /* when a sweep first saw it wait for the client; else 0 */
    mono_ms deadline;                 /* from the header grpc-timeout; 0 if there is none */

    const struct etcd_method *method; /* NULL if the path is unknown */
    nghttp2_rcbuf *auth_token;        /* the client's credentials; may be NULL */
    bool is_post, has_grpc_content_type, requires_leader;

    struct fifo in;               /* received bytes that are not decoded yet */
    size_t withheld_window_bytes; /* received bytes not yet given back to the flow-control window */
    bool is_half_closed;
    uint32_t live_request_count; /* decoded requests that the engine has not freed */
    struct call *call;           /* NULL before the call begins and after it ends */

    STAILQ_HEAD(, grpc_outgoing) out;
    uint64_t next_send_round; /* the first round in which it may send */
    bool has_sent_headers;
    bool awaits_output; /* nghttp2 does not ask it for data, because `out` was empty */
    bool
        awaits_next_round; /* nghttp2 does not ask it for data, because it waits for the next round */
    bool has_final_status; /* nothing more is read, and nothing is added to `out` */
    unsigned status_code;
    char *status_text; /* the status message, percent-encoded; may be NULL */
};

struct grpc_session {
    LIST_ENTRY(grpc_session) link, timeout_link;
    TAILQ_ENTRY(grpc_session) queue_link;
    struct sessions *current_queue; /* the queue that `ready` links it into; may be NULL */
    struct grpc *grpc;
    struct http_conn *conn;   /* NULL once the connection is closed */
    nghttp2_session *nghttp2; /* NULL once the connection and all its streams are closed */
    struct fifo in;
    bool is_broken;            /* the connection ends without a further frame */
    bool needs_timeout_check;  /* the next sweep checks it */
    bool has_sent_since_sweep; /* it has sent a part of an answer since the last sweep */
    struct rpcs streams;       /* the oldest first */
    uint32_t rpc_count;        /* counts also the rpcs whose stream is closed */
    uint32_t long_lived_rpcs;  /* counts its long-lived rpcs, which may stay open forever */
    uint32_t streams_max;      /* its current limit of rpcs */
    size_t charged_bytes[FLOWS];
    uint64_t send_round;
    struct rpcs next_round_rpcs;
    enum shutdown_phase shutdown_phase;
    mono_ms shutdown_at; /* when it stops accepting calls, even if its ping is unanswered */
};

struct grpc {
    struct grpc_config config;
    struct call_engine *calls;
    struct small_block_cache heap;
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *nghttp2_options;
    uint32_t long_lived_rpcs; /* long-lived rpcs of all sessions */
    uint32_t streams_max;     /* the limit of a session grows up to this */
    LIST_HEAD(, grpc_session) sessions, timeout_sessions;
    struct sessions input_queues[LANES];
    struct sessions
        closing_sessions; /* sessions that have lost their connection, but still have `nghttp2` */
    struct rpcs ready_rpcs[LANES];
    size_t charged_bytes[FLOWS];
    mono_ms next_sweep_at;
    bool is_node_removed; /* this node was removed from its cluster */
};

/* grpc_rpc.c: creates an rpc for the new stream `id`, and charges its memory to the session. */
struct rpc *rpc_new(struct grpc_session *s, int32_t id);
/* Cleans up after the rpc's stream has closed, and abandons its call. The rpc may be freed. */
void rpc_on_stream_closed(struct rpc *r);
/* Frees the rpc if its stream, its call and its requests have all ended. */
void rpc_free_if_ended(struct rpc *r);
void rpc_set_long_lived(struct rpc *r);
void session_set_timeout_check(struct grpc_session *s, bool is_timed);
/* Schedules a write for the session, because it has something to send. */
void session_schedule_write(struct grpc_session *s);
void rpc_set_ready(struct rpc *r, bool is_ready);
void rpc_set_awaits_round(struct rpc *r, bool is_postponed);
void rpc_charge_memory(struct rpc *r, enum flow_direction flow, size_t size);
void rpc_refund_memory(struct rpc *r, enum flow_direction flow, size_t size);
void rpc_drop_input(struct rpc *r, size_t size);
/* Removes and frees the first message in the rpc's output queue. */
void rpc_drop_first_output(struct rpc *r);
bool grpc_exceeds_memory(const struct grpc *g, enum flow_direction flow);
bool session_has_memory(const struct grpc_session *s, enum flow_direction flow, size_t more);

/* grpc_reply.c: answers. The functions below end the rpc, and abandon a call that is still
 * running. */
extern const struct call_transport rpc_sink;
void rpc_refuse(struct rpc *r, const struct call_error *error);
void rpc_refuse_with_http_status(struct rpc *r, const char *status, const char *why);
void rpc_abort_unavailable(struct rpc *r, const char *why);
void rpc_expire(struct rpc *r);
/* Resets the rpc's stream, which drops what the client has not read. */
void rpc_reset(struct rpc *r);
/* Begins the next round of sending, in which the postponed rpcs may send again. Call it when
 * nghttp2 has nothing to send. Returns false if no round has begun, so that there is still nothing
 * to send. */
bool session_next_send_round(struct grpc_session *s);

/* grpc_request.c: records one header of the rpc's request. */
void rpc_on_header(struct rpc *r, nghttp2_rcbuf *name, nghttp2_rcbuf *value);
void rpc_on_data(struct rpc *r, const uint8_t *data, size_t size);
/* Advances an rpc that has received something: refuses it, starts its call, or passes its requests
 * to the running call. */
void rpc_process_input(struct rpc *r);
/* Returns true if the rpc waits for its client to complete a request. */
bool rpc_awaits_request_bytes(const struct rpc *r);

/* grpc_session.c: sets up nghttp2's callbacks and options, which all sessions share. */
void sessions_init_nghttp2(struct grpc *g);
/* Passes the next slice of the session's received bytes to nghttp2. */
void session_read(struct grpc_session *s);
/* Takes the next step of a graceful shutdown: first the notice, and then the final GOAWAY. */
void session_advance_shutdown(struct grpc_session *s);
/* Frees a session whose `nghttp2` is already gone, unless it still has rpcs. */
void session_free_if_idle(struct grpc_session *s);
/* Closes one stream of a session that has lost its connection, or its nghttp2 session if no stream
 * is left. In that case the session may be freed. */
void session_close_next_stream(struct grpc_session *s);

#endif
