/* lock_list.h - the locks (core/native/lock.h), key leases and jobs of the overview, as JSON.
 *
 * The lists have a limited length, and the counts say what they leave out. Threads: that of the state. */
#ifndef RAFTD_RAFTD_SHOW_LOCK_LIST_H
#define RAFTD_RAFTD_SHOW_LOCK_LIST_H

#include "base/jw.h"
#include "core/node/leadership/leader_history.h"
#include "core/node/node.h"

enum {
    LOCK_LIST_ROWS_MAX = 100,       /* of each list */
    LOCK_LIST_BYTES_MAX = 48 << 10, /* only a lock in trouble is added to a longer list */
    LOCK_LIST_CHOSEN_MAX = 20,      /* free locks, and held ones in trouble */
    LOCK_LIST_WAITING_MAX = 8,      /* members of one line */
    LOCK_LIST_CHANGES = 400,        /* the locks of the overview share them, */
    LOCK_LIST_CHANGES_MIN = 4,      /* within these bounds */
    LOCK_LIST_CHANGES_MAX = 32,
    LOCK_LIST_STEPS_MAX = 8000, /* after so many leases and keys, no keys are counted */
    LOCK_LIST_KEYS_MAX = 2000,  /* of one lease; above it, their number is unknown */
    LOCK_LIST_JOBS_MAX = 20,
    LOCK_LIST_JOBS_PER_STEP = 16,
};

enum lock_list_access {
    LOCK_LIST_NOTHING,
    LOCK_LIST_LOCKS, /* without the output of scripts, and the ids that could revoke their leases */
    LOCK_LIST_ALL,
};

struct lock_view {
    const struct node *node;
    enum lock_list_access access;
    uint64_t now_ms; /* wall clock */
    mono_ms now;
    const struct leader_history *leaders;
    bool has_report; /* the last poll had a report from a leader */
};

/* Appends fields of an object, without braces. Returns the number of steps that it took. */
uint32_t lock_list_put(struct buf *out, const struct lock_view *v);
/* Only the locks, from this name on, and without their changes. If there are more, the field `next`
 * has the next name. */
void lock_list_put_page(struct jw *j, const struct lock_view *v, struct cursor from);

#endif
