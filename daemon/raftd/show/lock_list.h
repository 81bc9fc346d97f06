/* lock_list.h - writes the locks (core/native/lock.h), key leases and jobs of the overview as JSON.
 *
 * The lists have a limited length, and their counts include what was left out. Threads: the thread
 * that owns the state. */
#ifndef RAFTD_RAFTD_SHOW_LOCK_LIST_H
#define RAFTD_RAFTD_SHOW_LOCK_LIST_H

#include "base/jw.h"
#include "core/node/leadership/leader_history.h"
#include "core/node/node.h"

enum {
    LOCK_LIST_ROWS_MAX = 100,       /* entries of each list */
    LOCK_LIST_BYTES_MAX = 48 << 10, /* beyond this size, only locks in trouble are added */
    LOCK_LIST_SELECTED_MAX = 20,    /* free locks, and also held locks in trouble */
    LOCK_LIST_WAITING_MAX = 8,      /* waiting members that are shown for one lock */
    LOCK_LIST_CHANGES = 400,        /* changes that the overview divides among its locks */
    LOCK_LIST_CHANGES_MIN = 4,      /* bounds of one lock's share of those changes */
    LOCK_LIST_CHANGES_MAX = 32,
    LOCK_LIST_STEPS_MAX = 8000, /* keys are no longer counted after this many leases and keys */
    LOCK_LIST_KEYS_MAX = 2000,  /* a lease with more keys has an unknown count */
    LOCK_LIST_JOBS_MAX = 20,
    LOCK_LIST_JOBS_PER_STEP = 16,
};

enum lock_list_access {
    LOCK_LIST_NOTHING,
    LOCK_LIST_LOCKS, /* hides the output of scripts, and the lease ids, which allow revocation */
    LOCK_LIST_ALL,
};

struct lock_list_context {
    const struct node *node;
    enum lock_list_access access_level;
    uint64_t wall_now_ms; /* wall clock */
    mono_ms now;
    const struct leader_history *leader_history;
    bool has_leader_report; /* the last poll had a report from a leader */
};

/* Appends the overview's lists of locks, leases and jobs as JSON fields, without enclosing braces.
 * Returns the number of steps that it took, as a measure of its cost. */
uint32_t lock_list_put(struct buf *out, const struct lock_list_context *v);
/* Writes one page of the list of locks, starting at the name `from`, without their changes. If more
 * locks follow, the field `next` has the first name of the next page. */
void lock_list_put_page(struct jw *j, const struct lock_list_context *v, struct cursor from);

#endif
