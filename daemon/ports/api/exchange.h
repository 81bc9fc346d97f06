/* exchange.h - an exchange is one HTTP request of the [api] port with its answer. Its sinks turn
 * the results of calls into HTTP. For this directory only. */
#ifndef RAFTD_PORTS_API_EXCHANGE_H
#define RAFTD_PORTS_API_EXCHANGE_H

#include "core/etcd/etcd.h"
#include "core/native/native.h"
#include "ports/api/api.h"
#include "ports/http/server.h"

#define V1_PATHS "/v1"

enum {
    GATEWAY_BODY_MAX = 2560 << 10,
    GATEWAY_MESSAGES_MAX = 1024, /* messages in the request body of a stream */
};

TAILQ_HEAD(exchanges, exchange);

struct exchange_shared { /* what all exchanges of the port share */
    struct http_server *server;
    struct call_engine *calls;
    struct frontend *frontend;
    struct users *users; /* NULL if no credentials are needed */
    struct owners *lease_owners;
    struct api_stats *stats;
    struct cursor openapi_json; /* /v1/openapi.json */
    struct api_health_callbacks health_callbacks;
    struct mem_cache exchange_memory_cache; /* memory for struct exchange */
    struct buf reply_body; /* the answer that is being built, or the next part of a stream */
    struct exchanges with_backlog; /* the exchanges that have a backlog */
};

struct exchange {
    TAILQ_ENTRY(exchange) link; /* queued until the gateway reads it, and while it has a backlog */
    struct exchange_shared *shared;
    struct http_request *request;
    const struct etcd_method *etcd_method; /* NULL if the path is not a call of etcd */
    struct call *call;                     /* NULL before the call begins and after it ends */
    bool is_streaming;
    bool is_long_lived;              /* exchange_set_long_lived() was called */
    bool sends_raw_value, is_ndjson; /* formats of an answer under /v1/ */
    bool has_etag;                   /* the answer names a revision of one key */
    bool has_precondition;           /* the write's condition comes from a header */
    int status;
    const char
        *content_type;      /* Content-Type; NULL means JSON, or raw bytes with `sends_raw_value` */
    struct buf *reply_body; /* the shared buffer, which is empty between the calls of a sink */
    /* Messages that are encoded as JSON only as fast as their client reads. A client sees no
     * difference: an answer has its Content-Length, and a message of a stream is one chunk. */
    STAILQ_HEAD(, backlog_item) backlog;
    size_t backlog_memory;
    bool has_call_ended;    /* the call has ended, but the backlog is still being sent */
    struct buf final_bytes; /* the bytes to send after the backlog */
};

struct exchange *exchange_new(struct exchange_shared *shared, struct http_request *request);
/* Sends more of the large answers that wait in backlogs, up to one turn's share. */
void exchanges_send_backlogs(struct exchange_shared *shared);
bool exchanges_have_work(const struct exchange_shared *shared);

extern const struct call_transport exchange_v3;
extern const struct call_transport
    exchange_v2; /* answers a range of one key in the format of etcd v2 */

/* Starts the exchange's new call in the engine, on behalf of `user`. */
void exchange_start(struct exchange *x, const struct user *user);

/* Gives a new call, of HTTP/1.1 or gRPC, the facts about its connection `c`, which may be NULL. */
void exchange_attach_connection(struct call *call, struct http_conn *c, struct owners *owners);

/* Closes the client's connection without ending the answer, and frees the exchange. All sinks share
 * this callback and the next three. */
void exchange_abort(void *exchange, const struct call_error *why);
void exchange_set_long_lived(void *exchange);
bool exchange_can_send_more(void *exchange);
bool exchange_can_send_size(void *exchange, size_t size);

/* Sends `x->reply_body` as the next part of a stream with the content type `type`. */
void exchange_send_stream_part(struct exchange *x, const char *type);
/* Sends `x->status` and `x->reply_body`, or ends the stream. Frees the exchange, at the latest when
 * its backlog is sent. */
void exchange_reply(struct exchange *x);
void exchange_count_error(struct api_stats *stats, const struct call_error *error);
/* Appends the JSON body of an etcd error, for a call without a stream. Returns the HTTP status. */
int exchange_put_error(struct etcd_status error, struct buf *out);

/* v1_errors.c: returns the HTTP status for a negative error code under /v1/. */
int v1_error_status(int code);
/* Returns the name that clients of /v1/ get for a negative error code. */
const char *v1_error_name(int code);

/* headers.c: checks the headers that change what a POST, PUT or DELETE means, and passes all other
 * requests. Each such header is honoured or refused, because a write that ignored it would
 * overwrite a value, or store a part of one.
 *
 * If-Match and If-None-Match become conditions of `conditional`. If that is NULL, If-Match and
 * `If-None-Match: *` are refused. Returns 0, or -RD_EINVALID with the reason appended to `why`. */
int headers_check_write_request(struct http_request *r, struct admin_request *conditional,
                                struct buf *why);

/* probes.c: one of the paths that etcd has for health checks and metrics scrapers. */
struct health_path {
    const char *path;
    bool needs_no_auth; /* needs no credentials */
    void (*build_reply)(struct exchange *x,
                        const struct user *user); /* sets status, type and body */
};
/* Returns the health or metrics path that the request asks for, or NULL if it has another path. */
const struct health_path *health_path_find(const struct http_request *r);

/* gateway.c */
/* Finds the etcd method of the request's path, and stores it in the exchange. Returns the lane in
 * which the request waits for its turn. */
enum call_priority_lane gateway_route(struct exchange *x);
void gateway_serve(struct exchange *x);
int gateway_put_refusal(const struct http_refusal *refusal, const char *begin, struct buf *out);

/* v1_routes.c: returns the method of core/native/ for the request's path and verb under /v1/, or
 * NULL if they make no call. */
const struct method *v1_find_method(const struct http_request *r);
/* Answers 405 with the verbs that the request's path allows. Returns false, and sends nothing, if
 * no route has that path. */
bool v1_refuse_verb(struct exchange *x);
/* Answers a request for /v1/openapi.json. Returns false, and sends nothing, for any other
 * request. */
bool v1_send_openapi(struct exchange *x);
void v1_start_call(struct frontend *frontend, struct exchange *x, const struct user *user);

/* v1_reply.c */
extern const struct call_transport exchange_v1;
/* Appends the JSON body of an error under /v1/, and returns its HTTP status. */
int v1_put_error(const struct call_error *error, struct buf *out);

bool exchange_is_patroni(const struct exchange *x);

#endif
