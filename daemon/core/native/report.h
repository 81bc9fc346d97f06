/* report.h - the JSON of keys, leases, watches and locks, for the admin socket and the [api] port.
 *
 * Field names and meanings never change; objects may get new fields. Threads: that of the state.
 * Ownership: every pointer is borrowed for the call. The JSON is appended to `out`. */
#ifndef RAFTD_CORE_NATIVE_REPORT_H
#define RAFTD_CORE_NATIVE_REPORT_H

#include "base/jw.h"
#include "core/node/node.h"
#include "core/state/watch.h"
#include "core/wire/admin.h"

enum { NATIVE_JSON_MAX = ADMIN_JSON_MAX }; /* bytes of one result; a longer one is refused */

/* Adds a JSON field with a lease id in hex, or null if the id is 0. */
void native_report_lease_id(struct jw *j, const char *field, uint64_t lease);

/* Appends the JSON result of a put, which has given `lease` to the key and taken `previous_lease`
 * from it. Each is 0 if there is none. */
void native_report_put(struct buf *out, const struct state *state, uint64_t lease,
                       uint64_t previous_lease, const struct state_result *r);
void native_report_del(struct buf *out, const struct state_result *r);
void native_report_get(struct buf *out, const struct state_kv *kv);

/* Appends the JSON list of the keys at the revision `r->after`, or at the current one if that is 0.
 * Returns 0, -RD_ETOO_LARGE if the result is longer than NATIVE_JSON_MAX, -RD_ECOMPACTED or
 * -RD_EFUTURE. After an error, nothing is appended. */
int native_report_list(struct buf *out, const struct state *state, const struct admin_request *r);

void native_report_revoked(struct buf *out, uint64_t lease, const struct state_result *r);
/* Adds a lease as a JSON object, with the times from the leader and the keys from this node's
 * state. */
void native_report_lease(struct jw *j, const struct state *state, const struct peer_lease *lease);
void native_report_leases(struct buf *out, const struct state *state,
                          const struct peer_lease *leases, uint32_t count);

/* Appends the first JSON reply of a watch, which has its starting revision and no events. */
void native_report_watch_start(struct buf *out, const char *cluster, uint64_t revision);
void native_report_event(struct jw *j, const struct watch_event *event);
/* Appends one JSON reply of a watch, with all remaining events up to `revision`. */
void native_report_events(struct buf *out, const struct watch_event *events, uint32_t count,
                          uint64_t revision);

#endif
