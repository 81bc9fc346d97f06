/* clients.h - the clients that a maintenance may end, and that raftd knows only by their keys with
 * a lease, or by the connection of `exec`. raftctl/maintain/rules/absence.h judges their return.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_CLIENTS_H
#define RAFTD_RAFTCTL_MAINTAIN_CLIENTS_H

#include "raftctl/maintain/drain.h"
#include "raftctl/maintain/rules/absence.h"
#include "raftctl/maintain/rules/duties.h"

struct client_group {
    char *name; /* a directory with its slash, or "", or "exec", or "exec NAME" */
    bool is_queue;
    bool is_shared; /* it has keys of several leases */
    uint64_t lease; /* of the last key that was counted */
    struct presence found;
    struct absence absence;
    enum absence_verdict verdict;
};

struct clients { /* all zeros: there are none */
    struct client_group *groups;
    uint32_t count, capacity;
    json_t *places;                   /* in `groups`, by name */
    mono_ms began;                    /* the wait for their return; 0: it has not */
    const struct client_group *worst; /* in the last look. NULL: all are back */
};

void clients_done(struct clients *c);

/* Before the work. Contestants count only in the queues in which the drain has left one. */
int clients_count(struct clients *c, struct drain *d, const struct cluster_view *v,
                  const struct duties *duties, struct ctl_error *e);
const char *clients_of_application(const struct clients *c); /* a directory; NULL: there is none */
/* The directory of an application that has only one client; NULL: none is known. `c` is empty. */
const char *clients_find_lone(struct clients *c, struct drain *d);
json_t *clients_encode(const struct clients *c); /* for the record */
void clients_decode(struct clients *c, json_t *groups);

/* After the work. Sets `worst`. */
int clients_look(struct clients *c, struct drain *d, const struct cluster_view *v,
                 struct ctl_error *e);
void clients_put_worst(const struct clients *c, struct buf *out);

#endif
