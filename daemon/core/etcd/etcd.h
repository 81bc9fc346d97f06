/* etcd.h - the vocabulary of etcd's v3 protocol. A transport feeds a call with the requests of
 * proto/etcd.proto, and its sink gets each answer and message as a ProtobufCMessage.
 * Pure. Threads: that of the node. */
#ifndef RAFTD_CORE_ETCD_ETCD_H
#define RAFTD_CORE_ETCD_ETCD_H

#include "core/call/call.h"
#include "core/etcd/errors.h"
#include "etcd.pb-c.h"

#define ETCD_VERSION "3.6.0" /* clients choose their calls by it */

enum etcd_flag {
    ETCD_PUBLIC = 1, /* needs no credentials */
    /* Its errors have CODE_UNKNOWN, as in etcd. But gRPC keeps CODE_UNAVAILABLE, at which a client asks
     * another member. */
    ETCD_CONTEST = 2,
    ETCD_RENEWS = 4,
    ETCD_REVOKES = 8,
};

struct etcd_method {
    const char *path; /* after /v3/ */
    const char *rpc;  /* the path of gRPC */
    const ProtobufCMessageDescriptor *request;
    struct method method; /* without `run`: raftd leaves it out, and `help` says what to use */
    unsigned flags;
    const char *help;
};
extern const struct etcd_method etcd_methods[];        /* those that raftd leaves out come last */
const struct etcd_method *etcd_find(const char *path); /* NULL: none */
const struct etcd_method *etcd_find_rpc(const char *path, size_t size);

struct etcd_context {  /* the `context` of the entrance */
    int64_t compacted; /* the revision of the last compaction; -1: none */
    bool is_healthy;   /* in the last turn */
    bool has_users;    /* clients need credentials */
    /* Appends the token of this user. */
    enum etcd_failure (*log_in)(void *arg, const struct call *call, const char *name,
                                const char *secret, struct buf *token);
    void *arg;
};

/* What the client is told. `method` and `call` are NULL if the request has not become a call. */
struct etcd_status etcd_status_of(const struct etcd_method *method, const struct call *call,
                                  const struct call_error *error);

/* What runs for a request in JSON: the method, or a refusal that sends the client to another member.
 * `moves_on` is as in struct call. */
const struct method *etcd_admit(const struct calls *calls, const struct etcd_method *method,
                                bool moves_on);

bool etcd_is_healthy(const struct calls *calls); /* for /health, and gRPC's own health check */
void etcd_health_turn(struct entrance *port);    /* wakes the streams that watch it */

void *etcd_new(struct pool *pool, const ProtobufCMessageDescriptor *type); /* an empty message */

#endif
