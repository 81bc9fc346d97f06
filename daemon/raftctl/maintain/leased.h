/* leased.h - the clients that a maintenance may end, and that raftd knows only by their keys with
 * a lease, or by the connection of `exec`. raftctl/maintain/rules/absence.h judges their return.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_LEASED_H
#define RAFTD_RAFTCTL_MAINTAIN_LEASED_H

#include "raftctl/maintain/drain.h"
#include "raftctl/maintain/rules/absence.h"

struct leased_group {
    char *name; /* a directory with its slash, or "", or "exec" */
    bool is_queue;
    struct presence found;
    struct absence absence;
    enum absence_verdict verdict;
};

struct leased { /* all zeros: there are none */
    struct leased_group *groups;
    uint32_t count, capacity;
    json_t *places;                   /* in `groups`, by name */
    mono_ms began;                    /* the wait for their return; 0: it has not */
    const struct leased_group *worst; /* in the last look. NULL: all are back */
};

void leased_done(struct leased *l);

/* Before the work. Contestants count only in the queues in which the drain has left one. */
int leased_count(struct leased *l, struct drain *d, bool has_exec, struct ctl_error *e);
const char *leased_of_application(const struct leased *l); /* a directory; NULL: there is none */
json_t *leased_encode(const struct leased *l);             /* for the record */
void leased_decode(struct leased *l, json_t *groups);

/* After the work. Sets `worst`. */
int leased_look(struct leased *l, struct drain *d, bool has_exec, struct ctl_error *e);
void leased_put_worst(const struct leased *l, struct buf *out);

#endif
