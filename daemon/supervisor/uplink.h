/* uplink.h - the supervisor's connection to raftd: queries become requests, and replies become
 * events. No function waits. Threads: one. */
#ifndef RAFTD_SUPERVISOR_UPLINK_H
#define RAFTD_SUPERVISOR_UPLINK_H

#include "supervisor/process/resource.h"

struct candidate_facts {
    struct blob *name, *value;    /* borrowed; NULL if there is no lock */
    uint32_t status_record_flags; /* these three are for core/state/status_record.h */
    uint64_t setup_hash;
    const char *setup_text; /* borrowed; may be NULL */
};

struct exec_identity {
    struct blob *name;     /* borrowed; NULL if the application has no name */
    uint32_t command_hash; /* a hash of the words of CMD */
};

struct uplink { /* the caller sets the first three fields, and the rest to zeros */
    struct resource_context *context;
    struct candidate_facts lock;
    struct exec_identity exec;
    uint64_t last_request_ids
        [QUERY_TYPES]; /* the id of the last request of each type on this connection */
    bool has_just_connected,
        is_broken; /* the connection has opened or failed, which is not reported yet */
    bool has_warned_setup_differs, has_warned_of_preferred, has_warned_of_ignored_name;
    mono_ms child_wait_reported_at;
    char label[INSTANCE_LABEL_SIZE];
    struct ctl_error error; /* these five have the texts of the last event */
    char cluster_id[64], holder_description[1024], pause_description[640], grace_limit_setting[64];
};

/* Returns true if the error is transient, so that the next attempt may succeed. */
bool uplink_is_transient_error(int code);

fill_fn uplink_fill_preferred_member; /* the member of --prefer, if that is given */

/* uplink_fill_setup() adds the description of the lock's addresses and units to a request, whose
 * `setup_text` the caller has to release. uplink_append_setup_warning() appends the warning for an
 * answer that has `differs`. */
void uplink_fill_setup(const struct candidate_facts *lock, struct admin_request *r);
void uplink_append_setup_warning(const json_t *answer, struct buf *out);

void uplink_set_label(struct uplink *l, const char *label); /* `label` may be NULL */
void uplink_open(struct uplink *l);
void uplink_close(struct uplink *l);
void uplink_send(struct uplink *l, const struct raftd_query *query);
/* uplink_report_child_wait() periodically reports to raftd that a job has been waiting for its
 * descendants for a long time. uplink_next_wait_report_at() returns the time of the next report, or
 * UINT64_MAX. */
void uplink_report_child_wait(struct uplink *l);
mono_ms uplink_next_wait_report_at(const struct uplink *l);
/* Stores the connection's next event in `out`, or returns false if there is none now. The event's
 * strings are valid until the next call. */
bool uplink_next_event(struct uplink *l, struct supervisor_event *out);

#endif
