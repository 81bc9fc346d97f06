/* exchange.h - one HTTP request of the [api] port, and the sinks for etcd's calls. For this
 * directory only. */
#ifndef RAFTD_PORTS_API_EXCHANGE_H
#define RAFTD_PORTS_API_EXCHANGE_H

#include "core/etcd/etcd.h"
#include "core/native/native.h"
#include "ports/api/api.h"
#include "ports/http/server.h"

#define V1_PATHS "/v1"

enum {
    GATEWAY_BODY_MAX = 2560 << 10,
    GATEWAY_MESSAGES_MAX = 1024, /* in the body of a stream */
};

TAILQ_HEAD(exchanges, exchange);

struct exchange_shared { /* by all exchanges of the port */
    struct http_server *server;
    struct calls *calls;
    struct entrance *entrance;
    struct users *users; /* NULL: no credentials are needed */
    struct owners *owners;
    struct api_stats *stats;
    struct cursor document; /* /v1/openapi.json */
    struct api_probes probes;
    struct mem_cache blocks;  /* of exchanges */
    struct buf body;          /* of the answer that is being built, or the next part of a stream */
    struct exchanges sending; /* those with a backlog */
};

struct exchange {
    TAILQ_ENTRY(exchange) link; /* until the gateway has read it, and while it has a backlog */
    struct exchange_shared *shared;
    struct http_request *request;
    const struct etcd_method *method; /* NULL: the path is not a call of etcd */
    struct call *call;                /* NULL: it has not begun, or has ended */
    bool is_streaming;
    bool is_held;           /* exchange_hold() */
    bool is_raw, is_ndjson; /* under /v1/ */
    bool has_etag;          /* the answer names a revision of one key */
    bool has_precondition;  /* its if_revision comes from a header */
    int status;
    const char *type; /* of the body. NULL: JSON, unless it is raw */
    struct buf *body; /* the shared one. It is empty between the calls of a sink */
    /* Messages that are encoded as JSON only as fast as their client reads. A client sees no
     * difference: an answer has its Content-Length, and a message of a stream is one chunk. */
    STAILQ_HEAD(, backlog_item) backlog;
    size_t backlog_memory;
    bool has_ended;  /* its call has, and the backlog is still being sent */
    struct buf last; /* follows the backlog */
};

struct exchange *exchange_new(struct exchange_shared *shared, struct http_request *request);
void exchanges_send(struct exchange_shared *shared); /* a turn's share of the backlogs */
bool exchanges_have_work(const struct exchange_shared *shared);

extern const struct sink exchange_v3;
extern const struct sink exchange_v2; /* for a range of one key */

void exchange_start(struct exchange *x, const struct user *user); /* its new call */

/* Tells a new call of either protocol about its connection, which may be NULL. */
void exchange_introduce(struct call *call, struct http_conn *c, struct owners *owners);

/* The parts that all sinks share. */
void exchange_cut(void *exchange, const struct call_error *why);
void exchange_hold(void *exchange);
bool exchange_has_room(void *exchange);
bool exchange_fits(void *exchange, size_t size);

void exchange_put(struct exchange *x, const char *type); /* sends the body as part of a stream */
void exchange_reply(struct exchange *x); /* sends status and body, or ends the stream. Frees it */
void exchange_count(struct api_stats *stats, const struct call_error *error);
/* Appends the error as the body of a call without a stream. Returns the status. */
int exchange_put_error(struct etcd_status error, struct buf *out);

/* v1_errors.c: the statuses and codes of errors under /v1/. */
int v1_error_status(int code);
const char *v1_error_name(int code); /* as a client gets it */

/* headers.c: the headers that change what a write means. Each is honoured or refused, because a
 * write that ignored it would overwrite a value, or store a part of one.
 *
 * Checks a POST, PUT or DELETE, and passes all other requests. If-Match and If-None-Match become
 * conditions of `conditional`. If that is NULL, If-Match and `If-None-Match: *` are refused.
 * Returns 0, or -RD_EINVALID with the reason appended to `why`. */
int headers_read(struct http_request *r, struct admin_request *conditional, struct buf *why);

/* probes.c: the paths that etcd has for checks and scrapers. */
struct probe {
    const char *path;
    bool is_public;                                           /* it needs no user */
    void (*put)(struct exchange *x, const struct user *user); /* sets status, type and body */
};
const struct probe *probe_find(const struct http_request *r); /* NULL: the path is another one */

/* gateway.c */
enum lane gateway_route(struct exchange *x); /* sets its method */
void gateway_serve(struct exchange *x);
int gateway_put_refusal(const struct http_refusal *refusal, const char *begin, struct buf *out);

/* v1_routes.c: raftd's own paths, a transport for native/ */
const struct method *
v1_find(const struct http_request *r);     /* NULL: its path and verb make no call */
bool v1_refuse_verb(struct exchange *x);   /* false: no route has its path, so nothing was sent */
bool v1_send_document(struct exchange *x); /* false: it asks for something else */
void v1_start(struct entrance *entrance, struct exchange *x, const struct user *user);

/* v1_reply.c */
extern const struct sink exchange_v1;
int v1_put_error(const struct call_error *error, struct buf *out); /* returns the status */

bool exchange_is_patroni(const struct exchange *x);

#endif
