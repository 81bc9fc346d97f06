/* grpc.h - the transport for gRPC: makes calls of the streams of HTTP/2. For this directory only.
 *
 * One turn:  grpc_take() after calls_begin(), and grpc_turn() before http_server_turn().
 * Limits:    those of ports/http/server.h for memory and time. They end one stream, never its connection.
 * Ownership: calls_done() and the end of all connections come before grpc_close(). */
#ifndef RAFTD_PORTS_API_GRPC_H
#define RAFTD_PORTS_API_GRPC_H

#include "ports/api/api.h"
#include "ports/http/http2.h"

enum {
    GRPC_MESSAGE_MAX = 2 << 20, /* of a request */
    GRPC_WINDOW = 1 << 20,
    GRPC_STREAMS_MIN = 4096, /* that a connection may have at once, until half of them last */
    GRPC_RESETS = 10000,     /* in a second: Go resets a stream after each wait for a lock */
    GRPC_GLITCHES = 1000000, /* in a second: each frame that follows a refusal counts as one */
    GRPC_GOODBYE_MS = 100,   /* from the notice of a stop, until no more calls are taken */
};

struct grpc;

struct grpc_config { /* everything is borrowed */
    struct entrance *entrance;
    struct owners *owners;
    struct users *const *users; /* points to NULL if no credentials are needed */
    struct api_stats *stats;
};

extern const struct http2_handler grpc_handler; /* its user is a struct grpc */

struct grpc *grpc_open(const struct grpc_config *config);
void grpc_close(struct grpc *g);
void grpc_take(struct grpc *g); /* reads a turn's share of the bytes, and starts the calls */
void grpc_turn(struct grpc *g);
mono_ms grpc_due(const struct grpc *g); /* UINT64_MAX: no time is set */
bool grpc_lacks_memory(const struct grpc *g);
/* The next turn visits each connection. If raftd stops or is removed, it sends the client away. */
void grpc_review(struct grpc *g);

struct http_conn *grpc_conn_of(const void *client); /* of a call; NULL: it is closed */

#endif
