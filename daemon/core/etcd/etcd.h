/* etcd.h - the calls of etcd's v3 protocol. A transport feeds a call with the requests of
 * proto/etcd.proto, and its sink gets each answer and message as a ProtobufCMessage. Pure. Threads:
 * that of the node. */
#ifndef RAFTD_CORE_ETCD_ETCD_H
#define RAFTD_CORE_ETCD_ETCD_H

#include "core/call/call.h"
#include "core/etcd/errors.h"
#include "etcd.pb-c.h"

#define ETCD_VERSION "3.6.0" /* clients choose their calls by it */

enum etcd_method_flag {
    ETCD_PUBLIC = 1, /* needs no credentials */
    /* A call of the lock or election service. Its errors have CODE_UNKNOWN, as in etcd, except that
     * gRPC keeps CODE_UNAVAILABLE, which makes a client try another member. */
    ETCD_LOCK_SERVICE = 2,
    ETCD_RENEWS = 4,
    ETCD_REVOKES = 8,
};

struct etcd_method {
    const char *http_path; /* after /v3/ */
    const char *grpc_path; /* the path of gRPC */
    const ProtobufCMessageDescriptor *request_type;
    struct method handler; /* `run` is NULL if raftd lacks the call; `help` then says what to use */
    unsigned flags;
    const char *help;
};
extern const struct etcd_method etcd_methods[]; /* those that raftd leaves out come last */
const struct etcd_method *etcd_find_http_method(const char *path); /* NULL: none */
const struct etcd_method *etcd_find_grpc_method(const char *path, size_t size);

struct etcd_context {           /* the `context` of the front end */
    int64_t compacted_revision; /* the revision of the last compaction; -1: none */
    bool is_healthy;            /* as of the last turn */
    bool has_users;             /* clients need credentials */
    /* Checks the user's name and secret, and appends an authentication token to `token`. */
    enum etcd_failure (*log_in)(void *arg, const struct call *call, const char *name,
                                const char *secret, struct buf *token);
    void *log_in_arg;
};

/* Returns the gRPC code and text that the client gets for an error. `method` and `call` are NULL if
 * the request has not become a call. */
struct etcd_status etcd_status_for_client(const struct etcd_method *method, const struct call *call,
                                          const struct call_error *error);

/* Returns the handler to run for a JSON request: the method itself, or a refusal that sends the
 * client to another member. `moves_on` is as `retries_elsewhere` in struct call. */
const struct method *etcd_handler_or_redirect(const struct call_engine *calls,
                                              const struct etcd_method *method, bool moves_on);

bool etcd_is_healthy(
    const struct call_engine *calls); /* for /health, and gRPC's own health check */
/* wakes the health watches if the health has changed */
void etcd_wake_health_watches(struct frontend *port);

/* returns an empty message */
void *etcd_new_protobuf(struct pool *pool, const ProtobufCMessageDescriptor *type);

#endif
