/* v1.h - raftd's own paths on the [api] port. They have the checks, the JSON and the errors of raftctl
 * (native/). For this directory only. */
#ifndef RAFTD_API_V1_H
#define RAFTD_API_V1_H

#include "api/exchange.h"

#define V1_PATHS "/v1"
enum { V1_BEAT_MS = 5000 }; /* between two heartbeats of a stream */

/* v1_routes.c */
const struct method *
v1_find(const struct http_request *r); /* NULL: no route has its path and verb */
void v1_serve(struct calls *calls, struct exchange *x);

/* v1_reply.c. A handler appends its answer to the body, and then ends the call or sends an event. */
struct buf *v1_body(struct call *call);
void v1_reply(struct call *call);
void v1_fail(struct call *call, int code, const char *why);
bool v1_failed(struct call *call); /* ends the call only if the node's answer is a failure */
bool v1_may_use(struct call *call, const struct span *keys); /* false: the call has ended */
/* Sends the JSON and empties it. `id`: the client has all changes up to this revision; or 0. */
void v1_send(struct call *call, const char *event, uint64_t id, struct buf *json);
/* Sends a heartbeat if one is due. */
void v1_beat(struct call *call, uint64_t id);

call_step v1_get, v1_list, v1_write, v1_changes;              /* v1_keys.c */
call_step v1_grant, v1_lease, v1_renew, v1_revoke, v1_leases; /* v1_leases.c */
call_step v1_lock, v1_unlock, v1_holder, v1_watch_holder;     /* v1_locks.c */
/* If the request has a TTL: gives it the id of a new lease, and raises the TTL to a valid one. */
void v1_draw_lease(struct call *call);

#endif
