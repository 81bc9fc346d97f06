/* clients.h - tracks the clients that a maintenance may end, and that raftd knows only by their
 * keys with a lease, or by the connection of `exec`. rules/absence.h decides whether they are back.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_CLIENTS_H
#define RAFTD_RAFTCTL_MAINTAIN_CLIENTS_H

#include "raftctl/maintain/drain.h"
#include "raftctl/maintain/rules/absence.h"
#include "raftctl/maintain/rules/duties.h"

struct client_group {
    char *name; /* a directory with its slash, or "", or "exec", or "exec NAME" */
    bool is_lock_queue;
    bool has_several_leases;     /* the directory has keys of several leases */
    uint64_t last_counted_lease; /* of the last key that was counted */
    struct leased_key_tally current_keys;
    struct client_return_tracker return_tracker;
    enum client_return_status return_status;
};

struct clients { /* all zeros: there are none */
    struct client_group *groups;
    uint32_t count, capacity;
    json_t *index_by_name;                  /* maps a name to its index in `groups` */
    mono_ms wait_began_at;                  /* when the wait for their return began; 0: not yet */
    const struct client_group *most_absent; /* in the last poll; NULL if all are back */
};

void clients_done(struct clients *c);

/* Counts the leased keys and the execs before the maintenance work. Lock candidates count only in
 * the queues in which the drain has left a candidate. */
int clients_count_before_work(struct clients *c, struct drain *d, const struct cluster_view *v,
                              const struct application_moves *duties, struct ctl_error *e);
/* Returns the first counted directory whose keys seem to belong to an application, or NULL. */
const char *clients_find_application_dir(const struct clients *c);
/* Returns the key directory of an application that has only one client, or NULL if none is known.
 * `c` has to be empty, and owns the result. */
const char *clients_find_single_client_dir(struct clients *c, struct drain *d);
/* Returns the counts as JSON, for the maintenance record. */
json_t *clients_encode(const struct clients *c);
void clients_decode(struct clients *c, json_t *groups);

/* Counts the clients again after the maintenance work, and sets `most_absent` to the group that is
 * furthest from being back. */
int clients_check_return(struct clients *c, struct drain *d, const struct cluster_view *v,
                         struct ctl_error *e);
void clients_describe_missing(const struct clients *c, struct buf *out);

#endif
