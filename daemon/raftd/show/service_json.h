/* service_json.h - the record of a service (core/health/service.h) as JSON, which is the same for
 * applications and locks. Threads: any. */
#ifndef RAFTD_RAFTD_SHOW_SERVICE_JSON_H
#define RAFTD_RAFTD_SHOW_SERVICE_JSON_H

#include "base/jw.h"
#include "core/node/node.h"

struct service_view {
    const struct node *node; /* for the names of members */
    service_time now;
    bool is_privileged; /* the client, so it may see the output of scripts */
    bool has_report;    /* of a leader. Without one, the record is not current */
};

/* Adds the field `record`, unless `r` is NULL. */
void service_json_put(struct jw *j, const struct service_record *r, struct service_view v);

#endif
