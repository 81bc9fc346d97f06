/* uplink.h - the supervisor's connection to raftd: queries become requests, and replies become events.
 * No function waits. Threads: one. */
#ifndef RAFTD_RAFTCTL_SIDECAR_UPLINK_H
#define RAFTD_RAFTCTL_SIDECAR_UPLINK_H

#include "raftctl/process/resource.h"

struct uplink { /* the caller sets the first three fields, and the rest to zeros */
    struct scene *scene;
    struct blob *name, *value; /* of the lock; borrowed */
    uint64_t ids[QUERY_TYPES]; /* of the last request of each type on this connection */
    bool is_new, is_broken;    /* this has not been reported yet */
    struct ctl_error error;    /* these three have the texts of the last event */
    char cluster_id[64], where[1024];
};

/* Errors that may be gone at the next attempt. */
bool uplink_may_pass(int code);

void uplink_open(struct uplink *l);
void uplink_close(struct uplink *l);
void uplink_send(struct uplink *l, const struct query *query);
/* False: there is no event now. Its texts are valid until the next call. */
bool uplink_next(struct uplink *l, struct supervisor_event *out);

#endif
