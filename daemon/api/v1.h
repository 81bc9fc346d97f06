/* v1.h - raftd's own paths on the [api] port: a transport for native/. For this directory only. */
#ifndef RAFTD_API_V1_H
#define RAFTD_API_V1_H

#include "api/exchange.h"

#define V1_PATHS "/v1"

/* v1_routes.c */
const struct method *
v1_find(const struct http_request *r);     /* NULL: its path and verb make no call */
bool v1_refuse_verb(struct exchange *x);   /* false: no route has its path, so nothing was sent */
bool v1_send_document(struct exchange *x); /* false: it asks for something else */
void v1_start(struct entrance *entrance, struct exchange *x, const struct user *user);

/* v1_reply.c */
extern const struct sink exchange_v1;
int v1_put_error(const struct call_error *error, struct buf *out); /* returns the status */

#endif
