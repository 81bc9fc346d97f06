/* lock_list.h - the locks (native/lock.h) and key leases of the overview, as JSON.
 *
 * The lists have a limited length, and the counts say what they leave out. Threads: that of the state. */
#ifndef RAFTD_RAFTD_SHOW_LOCK_LIST_H
#define RAFTD_RAFTD_SHOW_LOCK_LIST_H

#include "base/jw.h"
#include "state/state.h"

enum {
    LOCK_LIST_ROWS_MAX = 100,       /* of each list */
    LOCK_LIST_BYTES_MAX = 24 << 10, /* no lock is added to a longer list */
    LOCK_LIST_VALUE_MAX = 100,      /* bytes; a longer value is cut */
    LOCK_LIST_STEPS_MAX = 8000,     /* after so many leases and keys, no keys are counted */
    LOCK_LIST_KEYS_MAX = 2000,      /* of one lease; above it, their number is unknown */
};

enum lock_list_access {
    LOCK_LIST_NOTHING,
    LOCK_LIST_LOCKS, /* without the ids of their leases, with which a client could revoke them */
    LOCK_LIST_ALL,
};

/* Appends fields of an object, without braces. Returns the number of steps that it took. */
uint32_t lock_list_put(struct buf *out, const struct state *state, enum lock_list_access access);
/* Only the locks, from this name on. If there are more, the field `next` has the next name. */
void lock_list_put_page(struct jw *j, const struct state *state, enum lock_list_access access,
                        struct cursor from);

#endif
