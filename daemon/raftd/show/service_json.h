/* service_json.h - the record of a service (core/health/service.h) as JSON, which is the same for
 * applications and locks. Threads: any. */
#ifndef RAFTD_RAFTD_SHOW_SERVICE_JSON_H
#define RAFTD_RAFTD_SHOW_SERVICE_JSON_H

#include "base/jw.h"
#include "core/health/service.h"

struct service_view {
    service_time now;
    bool has_report; /* of a leader. Without one, the record is not current */
};

/* Adds the field `record`, unless `r` is NULL. */
void service_json_put(struct jw *j, const struct service_record *r, struct service_view v);

#endif
