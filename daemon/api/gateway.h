/* gateway.h - the transport for JSON: makes calls of HTTP requests. For this directory only. */
#ifndef RAFTD_API_GATEWAY_H
#define RAFTD_API_GATEWAY_H

#include "api/exchange.h"
#include "api/grpc.h"

enum {
    GATEWAY_BODY_MAX = 2560 << 10,
    GATEWAY_MESSAGES_MAX = 1024,      /* in the body of a stream */
    GATEWAY_CONNECTIONS_SPARE = 1024, /* in addition to max_streams */
};

struct gateway {
    struct entrance *entrance;
    struct http_server *server;
    struct exchange_shared shared;
    struct users *users; /* NULL: no credentials are needed */
    struct api_stats stats;
    struct exchanges fresh[LANES];
};

int gateway_open(struct gateway *g, struct event_base *base, struct entrance *entrance,
                 const struct api_config *port, struct grpc *grpc); /* as api_open() */
void gateway_close(struct gateway *g);
void gateway_take(struct gateway *g); /* starts a turn's share of the requests */
mono_ms gateway_due(const struct gateway *g);

#endif
