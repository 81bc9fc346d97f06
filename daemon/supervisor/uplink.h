/* uplink.h - the supervisor's connection to raftd: queries become requests, and replies become events.
 * No function waits. Threads: one. */
#ifndef RAFTD_SUPERVISOR_UPLINK_H
#define RAFTD_SUPERVISOR_UPLINK_H

#include "supervisor/process/resource.h"

struct contestant_facts {
    struct blob *name, *value; /* borrowed; NULL: there is no lock */
    uint32_t note_flags;       /* these three are for core/state/notes.h */
    uint64_t setup;
    const char *parts; /* borrowed; may be NULL */
};

struct exec_facts {
    struct blob *name; /* borrowed; NULL: it has none */
    uint32_t command;  /* a hash of the words of CMD */
};

struct uplink { /* the caller sets the first three fields, and the rest to zeros */
    struct resource_context *context;
    struct contestant_facts lock;
    struct exec_facts exec;
    uint64_t ids[QUERY_TYPES]; /* of the last request of each type on this connection */
    bool is_new, is_broken;    /* this has not been reported yet */
    bool told_differs, told_preferred, told_ignored;
    mono_ms reported_wait_at;
    char label[INSTANCE_LABEL_SIZE];
    struct ctl_error error; /* these five have the texts of the last event */
    char cluster_id[64], where[1024], pause[640], stop_limit[64];
};

/* Errors that may be gone at the next attempt. */
bool uplink_may_pass(int code);

fill_fn uplink_fill_preferred; /* the member of --prefer, if that is given */

/* The caller of the first gets a reference to `parts`. The second appends the warning for an answer
 * that has `differs`. */
void uplink_fill_setup(const struct contestant_facts *lock, struct admin_request *r);
void uplink_put_difference(const json_t *answer, struct buf *out);

void uplink_set_label(struct uplink *l, const char *label); /* NULL: none */
void uplink_open(struct uplink *l);
void uplink_close(struct uplink *l);
void uplink_send(struct uplink *l, const struct query *query);
/* Reports to raftd, again and again, that a job has been waiting for its descendants for a long
 * time. The next report is due at uplink_due(); UINT64_MAX: none is. */
void uplink_report_wait(struct uplink *l);
mono_ms uplink_due(const struct uplink *l);
/* False: there is no event now. Its texts are valid until the next call. */
bool uplink_next(struct uplink *l, struct supervisor_event *out);

#endif
