/* lock_list.h - the locks (native/lock.h) and key leases of the overview, as JSON.
 *
 * The state has no index of locks, so they are found through their leases. The work is limited,
 * and the result says what it has left out. Threads: that of the state. */
#ifndef RAFTD_RAFTD_SHOW_LOCK_LIST_H
#define RAFTD_RAFTD_SHOW_LOCK_LIST_H

#include "state/state.h"

enum {
    LOCK_LIST_ROWS_MAX = 100,       /* of each list */
    LOCK_LIST_BYTES_MAX = 24 << 10, /* no lock is added to a longer list */
    LOCK_LIST_VALUE_MAX = 100,      /* bytes; a longer value is cut */
    /* leases and keys visited: to find locks, to find their holders, and to count leases' keys */
    LOCK_LIST_STEPS_MAX = 8000,
    LOCK_LIST_KEYS_MAX = 2000, /* the part of them for one lock or lease */
};

enum lock_list_access {
    LOCK_LIST_NOTHING,
    LOCK_LIST_LOCKS, /* without the ids of their leases, with which a client could revoke them */
    LOCK_LIST_ALL,
};

/* Appends fields of an object, without braces. Returns the number of steps that it took. */
uint32_t lock_list_put(struct buf *out, const struct state *state, enum lock_list_access access);

#endif
