/* census.h - the locks (native/lock.h) and key leases of the overview, as JSON.
 *
 * The state has no index of locks, so they are found through their leases. The work is limited,
 * and the result says what it has left out. Threads: that of the state. */
#ifndef RAFTD_RAFTD_CENSUS_H
#define RAFTD_RAFTD_CENSUS_H

#include "state/state.h"

enum {
    CENSUS_ROWS_MAX = 100,       /* of each list */
    CENSUS_BYTES_MAX = 24 << 10, /* no lock is added to a longer list */
    CENSUS_VALUE_MAX = 100,      /* bytes; a longer value is cut */
    /* leases and keys visited: to find locks, to find their holders, and to count leases' keys */
    CENSUS_STEPS_MAX = 8000,
    CENSUS_KEYS_MAX = 2000, /* the part of them for one lock or lease */
};

enum census_access {
    CENSUS_NOTHING,
    CENSUS_LOCKS, /* without the ids of their leases, with which a client could revoke them */
    CENSUS_ALL,
    CENSUS_ACCESSES,
};

/* Appends fields of an object, without braces. Returns the number of steps that it took. */
uint32_t census_put(struct buf *out, const struct state *state, enum census_access access);

#endif
