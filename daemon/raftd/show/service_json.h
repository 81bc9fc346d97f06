/* service_json.h - writes the record of a service (core/health/service.h) as JSON, in the same form
 * for applications and locks. Threads: any. */
#ifndef RAFTD_RAFTD_SHOW_SERVICE_JSON_H
#define RAFTD_RAFTD_SHOW_SERVICE_JSON_H

#include "base/jw.h"
#include "core/node/node.h"

struct service_json_context {
    const struct node *node; /* for the names of members */
    service_time now;
    bool is_privileged;     /* the client is privileged, so it may see the output of scripts */
    bool has_leader_report; /* a leader has reported; otherwise the record is not current */
};

/* Writes the service record as the JSON field `record`. Writes nothing if `r` is NULL. */
void service_json_put(struct jw *j, const struct service_record *r, struct service_json_context v);

#endif
