/* grpc.h - the gRPC transport: turns the streams of HTTP/2 into calls of the engine. For this
 * directory only.
 *
 * One turn: grpc_take_requests() after calls_begin_turn(), and grpc_turn() before
 * http_server_turn(). Limits: those of ports/http/server.h for memory and time. They end one
 * stream, never its connection.
 * Ownership: calls_done() and the end of all connections come before grpc_close(). */
#ifndef RAFTD_PORTS_API_GRPC_H
#define RAFTD_PORTS_API_GRPC_H

#include "ports/api/api.h"
#include "ports/http/http2.h"

enum {
    GRPC_MESSAGE_MAX = 2 << 20, /* bytes of a request */
    GRPC_WINDOW = 1 << 20,
    GRPC_STREAMS_MIN = 4096, /* a connection's initial limit; grows if half are long-lived */
    GRPC_RESETS = 10000,     /* per second: Go resets a stream after each wait for a lock */
    GRPC_GLITCHES = 1000000, /* per second: each frame that follows a refusal counts as one */
    GRPC_GOODBYE_MS = 100,   /* from the shutdown notice until no more calls are accepted */
};

struct grpc;

struct grpc_config { /* everything is borrowed */
    struct frontend *frontend;
    struct owners *owners;
    struct users *const *users; /* points to NULL if no credentials are needed */
    struct api_stats *stats;
};

extern const struct http2_handler grpc_handler; /* its `user` argument is a struct grpc */

struct grpc *grpc_open(const struct grpc_config *config);
void grpc_close(struct grpc *g);
/* Parses one turn's share of the received bytes, and starts the calls. */
void grpc_take_requests(struct grpc *g);
void grpc_turn(struct grpc *g);
/* Returns when the gRPC transport next needs a turn, or UINT64_MAX. */
mono_ms grpc_due(const struct grpc *g);
bool grpc_lacks_memory(const struct grpc *g);
/* Makes the next turn check every connection. If raftd is stopping or was removed from the cluster,
 * the clients then get a GOAWAY. */
void grpc_check_all_sessions(struct grpc *g);

/* Returns the connection of a gRPC call's `client`, or NULL if it is closed. */
struct http_conn *grpc_conn_of(const void *client);

#endif
