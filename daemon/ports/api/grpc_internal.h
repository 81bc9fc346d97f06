/* grpc_internal.h - what the files of the gRPC transport share.
 *
 * A *session* is one connection, and an *rpc* is one of its streams. An rpc exists until its stream,
 * its call and its requests have all ended, so one that was reset still counts. A session exists as
 * long as its connection or one of its rpcs.
 *
 * A session sends its answers in *rounds*. In each round, an rpc sends at most one frame of data. */
#ifndef RAFTD_PORTS_API_GRPC_INTERNAL_H
#define RAFTD_PORTS_API_GRPC_INTERNAL_H

#include <nghttp2/nghttp2.h>

#include "ports/api/grpc.h"
#include "ports/api/grpc_codec.h"

enum {
    RPC_MEMORY = 4 << 10,    /* what an rpc takes with its stream and its call */
    RPC_SMALL_MAX = 1 << 10, /* so much of a request or an answer passes even if memory is short */
    RPC_UNREAD_MAX = 32 << 10, /* above this, a stream has no room for another message */
    RPC_INPUTS_MAX = 1024,     /* requests that wait for their handler */
    SESSION_MEMORY = 64 << 10, /* each connection may take this much, whatever the others take */
};

enum flow { FLOW_IN, FLOW_OUT, FLOWS }; /* memory for requests, and for answers */

enum farewell { STAYS, NOTIFIED, TAKES_NO_MORE };

TAILQ_HEAD(rpcs, rpc);
TAILQ_HEAD(sessions, session);

struct rpc {
    TAILQ_ENTRY(rpc) link; /* while its stream is open */
    TAILQ_ENTRY(rpc) ready;
    TAILQ_ENTRY(rpc) postponed;
    struct session *session;
    int32_t id; /* of its stream; 0: that is closed */
    bool is_ready, is_lasting;
    size_t memory[FLOWS];
    mono_ms waits_since[FLOWS]; /* for the client, as a sweep has seen; 0: it does not */
    mono_ms deadline;           /* by grpc-timeout; 0: none */

    const struct etcd_method *method; /* NULL: the path is unknown */
    nghttp2_rcbuf *token;             /* NULL: it has none */
    bool is_post, is_grpc, wants_leader;

    struct fifo in;  /* bytes that are not a request yet */
    size_t withheld; /* bytes that the window has not got back */
    bool is_half_closed;
    uint32_t requests; /* that the engine has not freed */
    struct call *call; /* NULL: it has not begun, or has ended */

    STAILQ_HEAD(, parcel) out;
    uint64_t round; /* the first one in which it may send */
    bool has_headers;
    bool is_deferred;  /* nghttp2 does not ask it for data, because `out` was empty */
    bool is_postponed; /* the same, because it waits for the next round */
    bool has_status;   /* nothing more is read, and nothing is added to `out` */
    unsigned code;
    char *text; /* percent-encoded; NULL: none */
};

struct session {
    LIST_ENTRY(session) link, timed;
    TAILQ_ENTRY(session) ready;
    struct sessions *queue; /* of `ready`; NULL: it is in none */
    struct grpc *grpc;
    struct http_conn *conn; /* NULL: it is closed */
    nghttp2_session *h2;    /* NULL: the connection and all its streams are closed */
    struct fifo in;
    bool is_broken;       /* it ends without a further frame */
    bool is_timed;        /* the next sweep looks at it */
    bool has_sent;        /* a part of an answer, since the last sweep */
    struct rpcs streams;  /* the oldest first */
    uint32_t rpcs;        /* also those whose stream is closed */
    uint32_t lasting;     /* its rpcs that may stay open for ever */
    uint32_t streams_max; /* all rpcs that it may have */
    size_t memory[FLOWS];
    uint64_t round;
    struct rpcs postponed;
    enum farewell farewell;
    mono_ms farewell_at; /* when it takes no more, even without the answer to its ping */
};

struct grpc {
    struct grpc_config config;
    struct calls *calls;
    struct heap heap;
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *option;
    uint32_t lasting;     /* the sum of all sessions */
    uint32_t streams_max; /* the limit of a session grows up to this */
    LIST_HEAD(, session) sessions, timed;
    struct sessions unread[LANES];
    struct sessions closing; /* they have no connection, but still `h2` */
    struct rpcs ready[LANES];
    size_t memory[FLOWS];
    mono_ms sweep_at;
    bool is_removed; /* this node, from its cluster */
};

/* grpc_rpc.c: life and memory. */
struct rpc *rpc_new(struct session *s, int32_t id);
void rpc_closed(struct rpc *r);  /* its stream. It may be freed */
void rpc_release(struct rpc *r); /* frees it if everything has ended */
void rpc_set_lasting(struct rpc *r);
void session_time(struct session *s, bool is_timed);
void session_wake(struct session *s); /* it has something to write */
void rpc_set_ready(struct rpc *r, bool is_ready);
void rpc_set_postponed(struct rpc *r, bool is_postponed);
void rpc_charge(struct rpc *r, enum flow flow, size_t size);
void rpc_refund(struct rpc *r, enum flow flow, size_t size);
void rpc_drop_input(struct rpc *r, size_t size);
void rpc_drop_output(struct rpc *r); /* its first message */
bool grpc_is_crowded(const struct grpc *g, enum flow flow);
bool session_has_memory(const struct session *s, enum flow flow, size_t more);

/* grpc_reply.c: answers. All but the sink abandon a call that is still running. */
extern const struct sink rpc_sink;
void rpc_refuse(struct rpc *r, const struct call_error *error);
void rpc_refuse_http(struct rpc *r, const char *status, const char *why);
void rpc_cut(struct rpc *r, const char *why);
void rpc_expire(struct rpc *r);
void rpc_reset(struct rpc *r); /* drops what the client has not read */
/* Call this when nghttp2 has nothing to send. False: no round has begun, so that stays true. */
bool session_next_round(struct session *s);

/* grpc_request.c: requests. */
void rpc_header(struct rpc *r, nghttp2_rcbuf *name, nghttp2_rcbuf *value);
void rpc_data(struct rpc *r, const uint8_t *data, size_t size);
void rpc_step(struct rpc *r); /* refuses it, starts its call, or passes on its requests */
bool rpc_lacks_bytes(const struct rpc *r); /* its client is within a request */

/* grpc_session.c: connections. */
void sessions_init(struct grpc *g);
void session_read(struct session *s);    /* a part of its bytes */
void session_advance(struct session *s); /* takes the next step of its farewell */
void session_release(struct session *s); /* without `h2`: frees it if it has no rpc */
/* Of `closing`: closes one stream, or after the last one `h2`. Then it may be freed. */
void session_close_next(struct session *s);

#endif
