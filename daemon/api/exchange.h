/* exchange.h - one HTTP request of the [api] port, and the forms of its answer. For this directory
 * only. */
#ifndef RAFTD_API_EXCHANGE_H
#define RAFTD_API_EXCHANGE_H

#include "api/call.h"
#include "base/jw.h"

struct exchange {
    TAILQ_ENTRY(exchange) link; /* until the gateway has read it */
    struct http_server *server;
    struct http_request *request;
    const struct method *method; /* NULL: the path is not a call */
    struct call *call;           /* NULL: it has not begun */
    bool is_streaming;
    int status;
    struct buf body; /* of the answer */
};

extern const struct sink exchange_v3;
extern const struct sink exchange_v2; /* for a range of one key */
extern const struct sink exchange_v1; /* it takes no messages */

void exchange_reply(struct exchange *x); /* sends status and body, and frees it */
/* Appends the error as the body of a call without a stream. Returns the status. */
int exchange_put_error(struct api_error error, struct buf *out);
/* Replaces status and body by an error of raftd. The caller ends the outer object. */
struct jw exchange_v1_error(struct exchange *x, int code, const char *why);
int exchange_v1_put_excess(enum http_excess excess, struct buf *out); /* returns the status */

#endif
